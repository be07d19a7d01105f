import { virtualClock } from '@muster/rexi/testing';
import { formatObjectKey, storeCodec } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { ClusterObjects } from './objects.ts';

const key = formatObjectKey({
  node: 'w1',
  address: 'ws://w1:1',
  incarnation: '0123456789abcdef',
  id: 'A'.repeat(22),
  size: 1,
});

function objects(isClosed: boolean): ClusterObjects {
  return new ClusterObjects({
    clock: virtualClock(),
    codec: () => storeCodec({ encode: () => undefined, decode: (name) => name }),
    find: () => undefined,
    reach: () => Promise.resolve(),
    keepAlive: (work) => work(),
    own: () => expect.unreachable(),
    isClosed: () => isClosed,
  });
}

describe('An object', () => {
  it('of an unknown node is lost', async () => {
    await expect(objects(false).get(key, {})).rejects.toMatchObject({ code: 'lost' });
  });

  it('fails with `closed` after the cluster handle was closed', async () => {
    const closed = objects(true);
    await expect(closed.get(key, {})).rejects.toMatchObject({ code: 'closed', key });
    await expect(closed.exists(key, {})).rejects.toMatchObject({ code: 'closed' });
    await expect(closed.drop(key, {})).rejects.toMatchObject({ code: 'closed' });
  });
});
