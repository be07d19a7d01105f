import { systemClock } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import { SnapshotCommands } from './snapshot-commands.ts';

it.each([
  ['says how many snapshots stay if nobody comes for them', false, [['snapshots-stay', { count: 2 }]]],
  ['says nothing if a coordinator takes its snapshots', true, []],
])('A draining node %s', async (_, isAsked, expected) => {
  const notes: unknown[] = [];
  const copies = {
    ids: async () => ['a', 'b'],
    get: async () => ({ state: 'own', at: 1, bytes: Uint8Array.of(7) }),
    mark: async () => undefined,
    mayHaveLeft: () => false,
  };
  const note = (...said: unknown[]) => notes.push(said);
  const orders = new SnapshotCommands(copies as never, { clock: systemClock, sessions: () => [], note });
  const drained = orders.givenAway(new AbortController().signal, Promise.resolve());
  if (isAsked)
    await orders.perform('', { task: { args: new ValueCodec().pack({ do: 'next' }) }, session: {} } as never);
  await drained;
  expect(notes).toEqual(expected);
});
