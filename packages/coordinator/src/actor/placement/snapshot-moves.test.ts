import { systemClock } from '@muster/base';
import type { SnapshotAnswer } from '@muster/rexi';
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

it.each([
  ['waits for a newer snapshot that is on its way', { at: 2, hasLeft: true }, 2],
  ['does not wait for one that has left long ago', { at: 2, hasLeft: false }, 1],
  ['does not wait for the one that it has', { at: 1, hasLeft: true }, 1],
])('An actor whose node is back with a snapshot from a backup %s', async (_, given, expected) => {
  const home = { name: 'a', address: 'a', state: 'up', jobs };
  const held: Pick<SnapshotAnswer, 'state' | 'at'>[] = [
    { state: 'own', at: 1 },
    { state: 'arrived', at: 2 },
  ];
  let latest;
  await new SnapshotMoves({
    clock: systemClock,
    nodes: () => [home, { name: 'b', address: 'b', state: 'draining', jobs }],
    async ask({ name }) {
      return name === 'a' ? { store: name, ...(latest = held.shift()) } : { store: name, state: 'given', ...given };
    },
  }).bring({ kind: 'counter', key: 'one' }, () => home, false);
  expect(latest).toMatchObject({ at: expected });
});
