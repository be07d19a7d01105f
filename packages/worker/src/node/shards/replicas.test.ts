import { storedPart, ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { Replicas } from './replicas.ts';

const codec = new ValueCodec();
const partOf = (term: number): Uint8Array => codec.pack(storedPart(1, undefined, term));

describe('The replicas of a node', () => {
  it('refuse a mover that was cut off and returns, and count the job that it has left running', async () => {
    const replicas = new Replicas(() => [{ part: partOf(1) }]);
    let isThere = true;
    const early = { incarnation: 'early', term: 1, isThere: () => isThere };
    const late = { incarnation: 'late', term: 2, isThere: () => true };
    await replicas.obey({ do: 'claim' }, early);
    expect(await replicas.obey({ do: 'claim' }, late)).toBeUndefined();
    isThere = false;
    await replicas.obey({ do: 'claim' }, late);
    expect(await replicas.obey({ do: 'readers' }, late)).toBe(1);
    await replicas.obey({ do: 'release' }, late);
    expect(await replicas.obey({ do: 'hold', shards: ['1'] }, early)).toBeUndefined();
    expect(replicas.refusal(partOf(1))).toMatch(/taken over/);
  });

  it('let no mover change a whole replica', async () => {
    const replicas = new Replicas(() => []);
    const mover = { incarnation: 'one', term: 1, isThere: () => true };
    await replicas.obey({ do: 'claim' }, mover);
    await replicas.obey({ do: 'hold', shards: ['1'] }, mover);
    expect([0, 1].map((term) => replicas.refusal(partOf(term)) === undefined)).toEqual([true, false]);
  });

  it('with jobs that write stay frozen after a restart', async () => {
    const replicas = new Replicas(
      () => [],
      undefined,
      () => true,
    );
    const mover = { incarnation: 'one', term: 1, isThere: () => true };
    await replicas.obey({ do: 'claim' }, mover);
    await replicas.obey({ do: 'freeze', shards: ['1'] }, mover);
    await replicas.obey({ do: 'hold', shards: ['1'] }, mover);
    const restarted = new Replicas(() => [], { found: replicas.holdings, write: async () => undefined });
    expect(restarted.refusal(partOf(0))).toBeUndefined();
    for (const part of [partOf(0), new Uint8Array()]) expect(restarted.refusal(part, true)).toMatch(/is moving/);
  });

  it('stay as they are if the disk fails', async () => {
    const replicas = new Replicas(() => [], { found: undefined, write: () => Promise.reject(new Error('ENOSPC')) });
    const claim = replicas.obey({ do: 'claim' }, { incarnation: 'one', term: 1, isThere: () => true });
    await expect(claim).rejects.toThrow(/cannot record its shards: .*ENOSPC/);
    expect(replicas.holdings.term).toBe(0);
  });
});
