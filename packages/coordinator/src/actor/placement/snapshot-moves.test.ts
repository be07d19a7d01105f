import { systemClock } from '@muster/base';
import { movingMark } from '@muster/rexi';
import { expect, it } from 'vitest';
import { SnapshotMoves } from './snapshot-moves.ts';

const jobs = new Map([[`counter${movingMark}`, {}]]);

it.each([
  ['up', ['b']],
  ['suspect', ['b']],
  ['draining', []],
])('Beside a node b that is %s, the snapshots of a draining node go to %j', async (state, expected) => {
  const from = { name: 'a', address: 'a', state: 'draining', jobs };
  const pages = [{ pieces: [{ id: 'one', at: 1, size: 1, offset: 0, bytes: Uint8Array.of(7) }] }];
  const takers: string[] = [];
  await new Promise<void>((resolve) => {
    new SnapshotMoves({
      clock: systemClock,
      nodes: () => [from, { name: 'b', address: 'b', state, jobs }],
      async ask({ name }, _actor, order) {
        if (order.do === 'take') takers.push(name);
        if (order.do === 'done') resolve();
        return order.do === 'next' ? (pages.pop() ?? {}) : { store: name };
      },
    }).changed(from);
  });
  expect(takers).toEqual(expected);
});
