import assert from 'node:assert';
import { rounds } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { SimulatedPool } from '../../test/simulated-pool.ts';
import type { Deed } from '../../test/simulated-process.ts';
import { bugs } from '../../test/simulated-process.ts';

const misdeeds: readonly Deed[] = ['spins', 'sleeps', 'crashes', 'leaves', 'forks', 'forks'];

/** Agent and executors take steps in any order, while jobs come, misbehave and are killed. @throws if a promise is broken */
async function simulate(seed: number, options: Parameters<typeof SimulatedPool.open>[0] = {}): Promise<SimulatedPool> {
  let state = seed;
  const below = (most: number): number =>
    Math.floor(((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32) * most);
  const executors = [1, 2, 3, 64][seed % 4] ?? 1;
  const node = await SimulatedPool.open({ ...options, executors });
  const deeds = new Map<number, Deed>();
  const killed = new Set<number>();
  const open = (): number[] => node.bench.jobs.table.all.map(({ counter }) => counter);
  const kill = (job?: number, grace = 0): void => void (job !== undefined && (killed.add(job), node.kill(job, grace)));
  const cast = (): void => {
    const deed = misdeeds[below(150)] ?? 'returns';
    deeds.set(node.cast(deed, {}, below(30) === 0 ? node.otherClient : undefined), deed);
  };
  // A kill cannot wait for a socket that is full. The limits on what is sent ahead rule that out.
  const isJammed = seed % 3 === 0;
  node.isFull = () => isJammed && below(3) === 0;
  const steps: [weight: number, take: () => unknown][] = [
    [60, () => node.processes.forEach((process) => below(2) === 0 && process.step())],
    [10, () => node.processes.forEach((process) => below(2) === 0 && process.poll())],
    [10, () => node.clock.runSoon()],
    [5, () => node.clock.pass(below(3))],
    [3, () => open().length < 40 && Array.from({ length: below(10) }, cast)],
    [2, () => kill(open()[below(6)], isJammed ? 250 : 250 * below(2))],
    [1, () => below(10) === 0 && void node.pool.reload()],
  ];
  const choices = steps.flatMap(([weight, take]) => Array.from({ length: weight }, () => take));
  for (let step = 0; step < 1_500; step += 1) {
    await choices[below(choices.length)]?.();
    for (const { running } of node.processes)
      assert.ok(running === undefined || node.has(running.job), 'A job outlives its end.');
  }

  node.isFull = () => false;
  const isEndless = (job: number): boolean => ['spins', 'sleeps'].includes(deeds.get(job) ?? '');
  for (let round = 0; round < 300 && open().length > 0; round += 1) {
    // With enough executors, no job may depend on the end of another one.
    if (executors < 64 || open().every(isEndless)) for (const job of open().filter(isEndless)) kill(job, 250);
    await node.run(1, 10);
  }
  assert.deepEqual(open(), [], 'Jobs hang.');
  for (const [job, deed] of deeds) {
    if (killed.has(job)) continue;
    assert.ok(node.begun.has(job), `Job ${job} has ended without beginning.`);
    assert.deepEqual(node.bench.ends(job), [
      deed === 'crashes' ? 'exit executor_lost it exited with code 1' : `reply ${job}`,
    ]);
  }
  return node;
}

describe('In a simulation of agent and executors', () => {
  it.each([
    ['sent ahead', 0, rounds(40)],
    ['steady and sent ahead', 3, rounds(40)],
  ])('jobs that are %s run once and alone, and end by their own deeds only', async (_, jobMs, seeds) => {
    let ahead = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const node = await simulate(seed, { jobMs }).catch((cause: unknown) =>
        Promise.reject(new Error(`Seed ${seed}`, { cause })),
      );
      ahead += node.begunAhead;
    }
    expect(ahead).toBeGreaterThan(0);
  });

  it.each(bugs)('the checks notice if %s', async (bug) => {
    const search = async (): Promise<void> => {
      for (let seed = 1; seed <= 200; seed += 1) await simulate(seed, { bug });
    };
    await expect(search()).rejects.toBeInstanceOf(assert.AssertionError);
  });
});
