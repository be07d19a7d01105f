import { Cluster } from 'muster';
import { expect, it } from 'vitest';
import { failureOf, until } from '../harness/wait.ts';

interface Seen {
  readonly pid: number;
  readonly ticks: Record<string, number>;
}

const jobs = new URL('../fixtures/jobs/watchers.mjs', import.meta.url);

it('A cancelled concurrent handler loses its own timers, and its actor and clients keep theirs', async () => {
  await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0 });
  const watcher = cluster.actor('watcher', 'a');
  const patient = cluster.actor('patient', 'a');
  const read = (actor = watcher) => actor.call('read') as Promise<Seen>;
  /** The timers that fire while a lasting one ticks twenty times. */
  const firing = async (actor: typeof watcher, lasting: string): Promise<string[]> => {
    const { ticks: before } = await read(actor);
    const after = await until('the timer has ticked', async () => {
      const { ticks } = await read(actor);
      return (ticks[lasting] ?? 0) >= (before[lasting] ?? 0) + 20 && ticks;
    });
    return Object.keys(after).filter((name) => after[name] !== before[name]);
  };
  const [{ pid }] = await Promise.all([read(), read(patient)]);

  const leave = new AbortController();
  const { signal } = leave;
  const calls = [
    ...['sleeps', 'repeats', 'batches', 'shares', 'builds', 'endsLate'].map((name) =>
      watcher.call(name, undefined, { signal }),
    ),
    watcher.stream('streams', undefined, { signal }).toArray(),
    patient.call('sleeps', undefined, { signal }),
  ].map((call) => failureOf(call));
  await until('all timers fire', async () => (await firing(watcher, 'state')).length === 12);
  leave.abort();
  await Promise.all(calls);
  expect(await firing(watcher, 'state')).toHaveLength(12);

  await expect
    .poll(async () => (await firing(watcher, 'state')).toSorted(), { timeout: 30_000 })
    .toEqual(['ctx.after', 'ctx.local', 'ended handler', 'heartbeat', 'loop of a client', 'state']);
  expect(await firing(patient, 'own sleep')).toEqual(['own sleep']);
  await watcher.call('asks');
  // A later caller gets the work that a muted handler has begun.
  await watcher.call('allows');
  await watcher.call('builds');
  expect((await read()).pid).toBe(pid);
});
