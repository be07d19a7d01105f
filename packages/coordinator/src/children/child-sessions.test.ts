import type { JobContext } from '@muster/worker/jobs';
import { beforeEach, expect, it } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** The part of `ctx.cluster` that the tests use. The umbrella package adds its type. */
type Inside = JobContext & { readonly cluster: Cluster<Record<string, (...all: unknown[]) => Promise<unknown>>> };

/** The children by name: how often each was started, which ones run, and which ones may end. */
const begun: string[] = [];
const running = new Set<string>();
const done = new Set<string>();
beforeEach(() => {
  begun.length = 0;
  running.clear();
  done.clear();
});
let clock: InProcess['clock'];

const jobs = {
  /** Ends when the test allows it, or with its parent. */
  child: async (name: string, { signal }: JobContext): Promise<string> => {
    begun.push(name);
    running.add(name);
    while (!done.has(name) && !signal.aborted) await new Promise<void>((resolve) => void clock.after(10, resolve));
    running.delete(name);
    signal.throwIfAborted();
    return name;
  },
  async *rows(count: number): AsyncGenerator<unknown> {
    for (let n = 0; n < count; n += 1) yield { n, text: 'x'.repeat((n % 7) * 3_000) };
  },
  waits: async (names: readonly string[], { cluster }: Inside): Promise<unknown> =>
    Promise.all(names.map((name) => cluster.call('child', name, { node: 'w2' }))),
  reads: async (count: number, { cluster }: Inside): Promise<unknown> => {
    const read: number[] = [];
    for await (const { n } of cluster.stream('rows', count, { node: 'w2' }) as AsyncIterable<{ n: number }>)
      read.push(n);
    return read;
  },
};

async function scene() {
  const { world, cluster } = await up(['w1', 'w2'], { module: jobs, world: { latency: 5 } });
  ({ clock } = world);
  const cut = (): void => {
    for (const link of world.links.coordinator) link.abort('cut');
  };
  return { world, cluster, cut };
}

it('A parent gets the values of its children across resumed sessions, and none runs twice', async () => {
  const { world, cluster, cut } = await scene();
  const names = ['before', 'between', 'after'];
  const value = cluster.call('waits', names, { node: 'w1' });
  await world.clock.pass(100);
  expect([...running]).toEqual(names);
  // They end while the links work, while there are none, and after new ones have replaced them.
  done.add('before');
  await world.clock.pass(50);
  world.cutCoordinatorOff();
  cut();
  done.add('between');
  await world.clock.pass(1_000);
  world.cutOff.clear();
  await world.clock.pass(3_000);
  expect([...running]).toEqual(['after']);
  done.add('after');
  expect(await world.run(value)).toEqual(names);
  expect(begun).toEqual(names);
});

it('A parent reads each row of a child once, however often their links are cut', async () => {
  const { world, cluster, cut } = await scene();
  const rows = cluster.call('reads', 300, { node: 'w1' });
  const state = { cuts: 0, over: false };
  const over = (): void => void (state.over = true);
  rows.then(over, over);
  // Leaves time between two cuts for new links and some of the rows.
  for (; !state.over && state.cuts < 50; state.cuts += 1) {
    await world.clock.pass(30);
    cut();
    await world.clock.pass(250);
  }
  expect(state.cuts).toBeGreaterThan(1);
  expect(await world.run(rows)).toEqual(Array.from({ length: 300 }, (_, n) => n));
});

it.each([
  ['its own node', 'w1', 'down'],
  ["its children's node", 'w2', 'job_failed'],
])('A waiting parent and its children end if the session with %s is lost', async (_whose, node, code) => {
  const { world, cluster } = await scene();
  const end = world.failure(cluster.call('waits', ['one', 'other'], { node: 'w1' }));
  await world.clock.pass(100);
  expect(running.size).toBe(2);
  const { address = '' } = world.nodes.get(node) ?? {};
  world.cutOff.add(address);
  for (const link of world.links.coordinator) if (link.peer.id === node) link.lose(600_000);
  expect(await end).toContain(code);
  await world.clock.pass(1_000);
  expect([[...running], world.jobs]).toEqual([[], []]);
  world.cutOff.clear();
});
