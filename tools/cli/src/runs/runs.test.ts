import { virtualClock } from '@muster/rexi/testing';
import { EventEmitter } from 'node:events';
import { expect, it, vi } from 'vitest';
import { entryOf } from './run.ts';
import { endOfFollowing, tellOfOutages, unlessEnded } from './runs.ts';

it.each([
  ['running', 1],
  ['failed', 0],
])('Following a run that is %s without a process ends with %i', async (status, code) => {
  const err = vi.fn();
  expect(await endOfFollowing({ overview: async () => ({ status, isHeld: false }) as never }, { err })).toBe(code);
  expect(err).toHaveBeenCalledTimes(code);
});

it('A command that is to end does not go on waiting for an owner that does not answer', async () => {
  const [clock, end] = [virtualClock(), new AbortController()];
  const outcome = unlessEnded(new Promise(() => undefined), end.signal, clock).catch((error: unknown) => error);
  end.abort();
  await clock.pass(2_000);
  expect(await outcome).toMatchObject({ code: 'cancelled' });
  expect(await unlessEnded(Promise.resolve(0), end.signal, clock)).toBe(0);
});

it('A command says once for each outage that all nodes are gone', () => {
  const [a, b] = [{ state: 'up' }, { state: 'up' }];
  const cluster = Object.assign(new EventEmitter(), { nodes: () => [a, b] });
  let told = 0;
  tellOfOutages(cluster as never, { err: () => void (told += 1) });
  const after = (node: typeof a, state: string): number => (cluster.emit('node', Object.assign(node, { state })), told);
  expect([after(a, 'dialling'), after(b, 'dialling'), after(a, 'opening'), after(a, 'dialling')]).toEqual([0, 1, 1, 1]);
  expect([after(b, 'up'), after(b, 'dialling')]).toEqual([1, 2]);
});

it.each([
  [{ status: 'unknown' }, undefined],
  [{ status: 'paused', listed: { command: ['new'] } }, ['new']],
  [{ status: 'paused' }, ['old']],
])('A run that says %j is resumed with %j, although the list has an earlier command', async (overview, command) => {
  const answers: Record<string, unknown> = { overview, runs: [{ name: 'r', command: ['old'] }] };
  const actor = () => ({ call: async (handler: string) => ({ is: 'value', value: answers[handler] }) });
  expect((await entryOf({ actor } as never, 'r'))?.command).toEqual(command);
});
