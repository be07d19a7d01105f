import { systemClock } from '@muster/base';
import type { SnapshotAnswer, SnapshotCommand } from '@muster/rexi';
import { movingMark } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { SnapshotMovesOptions } from './snapshot-moves.ts';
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

describe('While a node is away', () => {
  function withLostNode(store: string, giveUpAfter?: { ms: number; now: () => number }) {
    const home = { name: 'a', address: 'a', state: 'up', jobs };
    const other = { name: 'b', address: 'b', state: 'dialling', jobs };
    let released: readonly string[] = [];
    const moves = new SnapshotMoves({
      clock: systemClock,
      giveUpAfter,
      nodes: () => [home, other],
      async ask({ name }, _actor, order) {
        if (order.do === 'release') released = order.nodes;
        if (order.do === 'await') released = [];
        return { store: store === 'logs' ? store : `node ${name}`, released };
      },
    });
    const become = (state: string): void => moves.changed(Object.assign(other, { state }));
    become('dialling');
    return { moves, become, start: () => moves.bring({ kind: 'counter', key: 'one' }, () => home, false) };
  }
  const refusal = { code: 'unavailable', detail: 'snapshot' };

  it('with its own disk, no actor begins anew until it is back or given up, and its next absence counts again', async () => {
    const { moves, become, start } = withLostNode('node a');
    for (let time = 0; time < 2; time += 1) await expect(start()).rejects.toMatchObject(refusal);
    await moves.giveUp(['b']);
    await start();
    become('up');
    await start();
    become('dialling');
    await expect(start()).rejects.toMatchObject(refusal);
  });

  it('for longer than giveUpActorsAfter, its actors begin anew', async () => {
    let now = 0;
    const { start } = withLostNode('node a', { ms: 1_000, now: () => now });
    await expect(start()).rejects.toMatchObject(refusal);
    now = 1_000;
    await start();
  });

  it('actors begin if the snapshots are in a shared store', async () => {
    await expect(withLostNode('logs').start()).resolves.toBeUndefined();
  });
});

describe('Nodes remember who has snapshots:', () => {
  const actor = { kind: 'counter', key: 'one' };

  function among(answers: Record<string, SnapshotAnswer>, options: Partial<SnapshotMovesOptions> = {}) {
    const nodes = Object.keys(answers).map((name) => ({ name, address: name, state: 'up', jobs }));
    const told: [string, SnapshotCommand][] = [];
    const moves = new SnapshotMoves({
      clock: systemClock,
      nodes: () => nodes,
      async ask({ name }, _actor, order) {
        if ('nodes' in order) told.push([name, order]);
        return order.do === 'release' ? { released: order.nodes } : { store: `node ${name}`, ...answers[name] };
      },
      ...options,
    });
    const start = () => moves.bring(actor, () => nodes[0], false);
    return { told, start, searches: () => moves.concerns(actor, nodes[0]) };
  }

  it('one that has missed a drain forgets the drained node, for which nobody waits', async () => {
    const { told, start } = among({ a: { holders: ['a', 'c'] }, b: { holders: ['a'], released: ['c'] } });
    await start();
    expect(told).toEqual([['a', { do: 'release', nodes: ['c'] }]]);
  });

  it('one that joins learns of a node whose actor runs already', async () => {
    const { told, start } = among({ a: { holders: ['a'], state: 'live' }, b: { holders: [] } });
    await start();
    await expect.poll(() => told).toEqual([['b', { do: 'remember', nodes: ['a'] }]]);
  });

  it('one that is missing for longer than giveUpActorsAfter is given up for all services', async () => {
    let now = 0;
    const { told, start } = among({ a: { holders: ['a', 'b'] } }, { giveUpAfter: { ms: 1_000, now: () => now } });
    await expect(start()).rejects.toMatchObject({ code: 'unavailable' });
    now = 1_000;
    await start();
    expect(told).toEqual([['a', { do: 'release', nodes: ['b'] }]]);
  });

  it('a single node is asked once if it keeps no such list, and never if no other can exist', async () => {
    const { told, start, searches } = among({ a: {} });
    expect(searches()).toBe(true);
    await start();
    expect([searches(), told]).toEqual([false, []]);
    expect(among({ a: {} }, { isComplete: () => true }).searches()).toBe(false);
  });
});
