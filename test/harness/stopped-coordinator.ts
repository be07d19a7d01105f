import { type Constants, defaults } from '@muster/rexi';
import { expect } from 'vitest';
import { now } from './child.ts';
import type { Coordinator } from './coordinator.ts';
import { beating, deathsAfter, runners, tell } from './evidence.ts';
import type { Lab } from './lab.ts';
import { throughout, until } from './wait.ts';
import type { Worker } from './worker.ts';

/** Milliseconds between two beats of a job. These jobs live long, and each beat wakes three processes. */
const every = 40;

interface Scene {
  readonly coordinator: Coordinator;
  readonly incarnation: string;
  readonly beat: string;
}

interface Stop {
  readonly constants?: Partial<Constants>;
  /** Milliseconds for which it stays stopped after its jobs have ended. */
  readonly more: number;
  /** Milliseconds by which a busy machine may miss each bound. Default: 0. */
  readonly slack?: number;
}

/** A coordinator with a stream and a deaf job at each node. */
async function streaming(lab: Lab, workers: readonly Worker[], constants: Partial<Constants>): Promise<Scene> {
  const coordinator = lab.coordinator();
  const incarnation = await coordinator.connect({ ...lab.options(workers.map(({ address }) => address)), constants });
  const beat = lab.beat();
  await coordinator.begin('tick', 'scatter', 'tick', { beat, every }, { over: 'nodes' });
  await coordinator.begin('hold', 'scatter', 'hold', { beat, every }, { over: 'nodes' });
  await beating(beat, 2 * workers.length);
  await until('rows arrive', async () => (await coordinator.state('tick')).rows > 5);
  return { coordinator, incarnation, beat };
}

/** Stops a coordinator for a time, in which nothing of it may be killed; then its rows go on. */
export async function expectSurvival(lab: Lab, workers: readonly Worker[], ms: number): Promise<void> {
  const { coordinator, incarnation } = await streaming(lab, workers, {});
  const started = (): number[] => workers.flatMap((worker) => worker.startedFor(incarnation));
  await until('the nodes have told of all jobs', () => started().length === 2 * workers.length);
  const alive = runners(workers, incarnation);
  coordinator.signal('SIGSTOP');
  await throughout('its jobs live', ms, () => runners(workers, incarnation).length === alive.length);
  coordinator.signal('SIGCONT');
  const before = await coordinator.state('tick');
  await until('rows go on', async () => (await coordinator.state('tick')).rows > before.rows + 100);
  const after = await coordinator.state('tick');
  expect(after.error).toBeUndefined();
  expect((await coordinator.state('hold')).ended).toBeUndefined();
  expect(runners(workers, incarnation)).toEqual(alive);
  await coordinator.tell('close');
}

/** Stops a coordinator until it is fenced; then it has to go on under a new incarnation. */
export async function expectFence(lab: Lab, workers: readonly Worker[], stop: Stop): Promise<void> {
  const { constants = {}, more, slack = 0 } = stop;
  const { vouch, heartbeat } = { ...defaults, ...constants };
  const { coordinator, incarnation, beat } = await streaming(lab, workers, constants);
  const stopped = coordinator.signal('SIGSTOP');
  const deaths = await deathsAfter(stopped, vouch + 2 * heartbeat + 500 + slack, { workers, incarnation, beat });
  tell(`coordinator stopped, vouched for ${vouch} ms`, deaths);
  expect(deaths.processes).toBeGreaterThan(vouch - heartbeat - slack);
  await throughout('it is still stopped', more, () => coordinator.ending === undefined);
  const continued = now();
  coordinator.signal('SIGCONT');
  const ends = await Promise.all(['tick', 'hold'].map((name) => coordinator.over(name, 5_000 + slack)));
  expect(ends.map(({ error }) => error?.code)).toEqual(['fenced', 'fenced']);
  expect(await coordinator.tell('call', 'add', { a: 1, b: 2 })).toBe(3);
  tell('continued', { 'served after': Math.round(now() - continued) });
  expect(await coordinator.tell('incarnation')).not.toBe(incarnation);
  await coordinator.tell('close');
}
