import { getEventListeners } from 'node:events';
import { rounds } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** With this option, which changes nothing else, a call is a whole request from its start. */
const whole = { retry: {} };

interface Scene {
  readonly world: InProcess;
  readonly cluster: Cluster;
  readonly stop: AbortController;
  readonly heard: unknown[];
  /** The first listener of the signal. */
  readonly first: { run: () => unknown };
}
type Event = (scene: Scene) => unknown;

/** What may happen beside a call, which goes to w2. */
const events: Record<string, Event> = {
  'nothing else happens': () => undefined,
  'its caller cancels': ({ stop }) => stop.abort('enough'),
  'somebody lists the requests': ({ cluster, heard }) => heard.push(cluster.requests().map(String)),
  'somebody lists the requests when the signal aborts': ({ cluster, stop, first }) => {
    first.run = () => cluster.requests();
    stop.abort('enough');
  },
  'the handle is closed': ({ cluster }) => void cluster.close(),
  'its node crashes': ({ world }) => void world.nodes.get('w2')?.crash(),
  'its node drains': ({ world }) => world.nodes.get('w2')?.agent.jobs.termination.drain(10),
  'its link is cut': ({ world }) => [...world.links.coordinator].forEach((link) => link.abort('cut')),
  'its guardian dies': ({ world }) => world.guardians.alive[0]?.kill(),
};

/** Milliseconds after the call. Undefined: before its cast has left. */
const moments = [undefined, 1, 100];

const jobs = ['who', 'slow', 'hang', 'throws', 'dies', 'telling', 'count'];
const calls: (readonly [job: string, args: unknown])[] = [
  ...jobs.map((job) => [job, 500] as const),
  ...['who', 'hang', 'dies'].map((job) => [job, new Uint8Array(200_000)] as const),
];

/** Everything that a caller and an operator see of one call. */
async function course(job: string, args: unknown, event: Event, moment: number | undefined, options: object) {
  const shards = [{ id: 0, nodes: ['w1', 'w2'] }];
  const { world, cluster } = await up(['w1', 'w2'], { shards, world: { latency: 2 } });
  const scene: Scene = { world, cluster, stop: new AbortController(), heard: [], first: { run: () => undefined } };
  const { stop, heard, first } = scene;
  stop.signal.addEventListener('abort', () => first.run());
  const hear = (value: unknown) => void heard.push(value);
  const began = world.clock.now();
  const common = { shard: 0, timeout: 5_000, signal: stop.signal, onProgress: hear, onLog: hear };
  const outcome = cluster
    .call(job, args, { ...common, ...options })
    .catch(({ code, message, node, ref, cause }) => ({ code, message, node, ref, cause: String(cause) }))
    .then((result) => ({
      result,
      took: world.clock.now() - began,
      listeners: getEventListeners(stop.signal, 'abort'),
    }));
  if (moment !== undefined) await world.clock.pass(moment);
  event(scene);
  const { listeners, ...end } = await world.run(outcome);
  await world.clock.pass(1_000);
  const metrics = cluster.metrics().text().split('\n');
  return {
    ...end,
    heard,
    listeners: listeners.length,
    started: world.started,
    left: world.jobs,
    counted: metrics.filter((line) => line.startsWith('muster_request')),
  };
}

describe('A plain call takes the same course as a whole request', () => {
  it.each(Object.entries(events))('if %s', { timeout: 60_000 }, async (name, event) => {
    const first = Object.keys(events).indexOf(name);
    for (const [at, [job, args]] of calls.entries()) {
      // The jobs take turns with the moments. The long run tries each job at each moment.
      const inTurn = moments.map((_, n) => moments[(first + at + n) % moments.length]);
      for (const moment of inTurn.slice(0, rounds(1))) {
        const expected = await course(job, args, event, moment, whole);
        expect(await course(job, args, event, moment, {}), `${job} at ${moment}`).toEqual(expected);
      }
    }
  });
});

describe('Plain calls', () => {
  it('end with their value, their error or their timeout', async () => {
    const ends = [];
    for (const job of jobs) ends.push((await course(job, 500, () => undefined, undefined, {})).result);
    const errors = ['deadline', 'job_failed', 'executor_lost'].map((code) => ({ code }));
    expect(ends).toMatchObject(['w2', 'w2', ...errors, 'told', { code: 'bad_options' }]);
  });

  it('leave only when the guardian knows their references', async () => {
    const { world, cluster } = await up(['w1'], { world: { constants: { block: 8 } } });
    void world.guardians.alive[0]?.kill();
    const calls = Array.from({ length: 40 }, () => world.failure(cluster.call('who')));
    await Promise.resolve();
    expect(cluster.nodes()[0]?.load).toBeLessThanOrEqual(16);
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['done: w1']));
  });

  it('keep the circuit of a node closed that fails only now and then', async () => {
    const { world, cluster } = await up(['w1']);
    for (let round = 0; round < 8; round += 1) {
      await world.failure(cluster.call('dies', round));
      await world.run(cluster.call('who'));
    }
    expect(cluster.nodes()[0]?.circuit).toBe('closed');
  });

  it('teach hedged calls how long their job takes', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    await world.run(Promise.all(Array.from({ length: 100 }, () => cluster.call('slow', 10))));
    await world.run(cluster.hedged('slow', 1_000, { share: 1 }));
    expect(world.started).toHaveLength(102);
  });

  it('wait for their turn when the coordinator is full, and are refused beyond its queue', async () => {
    const { world, cluster } = await up(['w1'], { admission: { running: 2, waiting: 1 } });
    const began = world.clock.now();
    const ends = Array.from({ length: 4 }, () =>
      cluster.call('slow', 100).then(
        () => Math.floor((world.clock.now() - began) / 100),
        ({ code }) => code,
      ),
    );
    expect(await world.run(Promise.all(ends))).toEqual([1, 1, 2, 'overloaded']);
  });
});
