import { describe, expect, it, vi } from 'vitest';
import { SimulatedPool } from '../../test/simulated-pool.ts';
import type { SimulatedProcess } from '../../test/simulated-process.ts';
import { jobOver } from '../wire/refusal.ts';
import { JobStats } from './job-stats.ts';

function expectReplies({ bench }: SimulatedPool, jobs: readonly number[]): void {
  expect(jobs.flatMap((job) => bench.ends(job))).toEqual(jobs.map((job) => `reply ${job}`));
}

describe('Short jobs', () => {
  it.each(['job', 'other'])(
    'share one executor for each processor, whether they are known or not (%s)',
    async (job) => {
      const node = await SimulatedPool.open();
      const jobs = node.castMany(200, 'returns', { job });
      await node.run(100);
      expectReplies(node, jobs);
      expect(node.processes).toHaveLength(2);
      expect(node.begunAhead).toBeGreaterThan(190);
    },
  );

  it('start no process because theirs wait for a processor', async () => {
    const node = await SimulatedPool.open();
    for (const process of node.processes) process.isStarved = true;
    node.castMany(64);
    await node.run(100);
    expect(node.processes).toHaveLength(2);
  });

  it.each(['spins', 'sleeps', 'crashes', 'leaves'] as const)('move away from behind one that %s', async (deed) => {
    const node = await SimulatedPool.open();
    node.cast(deed);
    const jobs = node.castMany(20);
    await node.run(40);
    expectReplies(node, jobs);
  });

  it.each(['job', 'other'])('get a process each when they turn out to wait (%s)', async (job) => {
    const node = await SimulatedPool.open();
    const jobs = node.castMany(10, 'sleeps', { job });
    await node.run(20);
    expect(jobs.filter((one) => node.begun.has(one))).toEqual(jobs);
  });

  it.each(['client', 'priority'])(
    'let the job of another %s go first on a full node, and keep their order',
    async (other) => {
      const node = await SimulatedPool.open({ executors: 1 });
      const jobs = node.castMany(50);
      const urgent =
        other === 'client' ? node.cast('returns', {}, node.otherClient) : node.cast('returns', { priority: 200 });
      await node.run(60);
      expect([...node.begun.keys()].slice(-51)).toEqual(jobs.toSpliced(1, 0, urgent));
    },
  );

  it('leave the executors of the old module at a reload', async () => {
    const node = await SimulatedPool.open();
    const old = [...node.processes];
    for (const process of old) process.isStarved = true;
    const jobs = node.castMany(20);
    await Promise.all([node.pool.reload(), node.run(3)]);
    for (const process of old) process.isStarved = false;
    await node.run(30);
    expectReplies(node, jobs);
    expect(jobs.filter((job) => old.some((process) => process === node.begun.get(job)))).toEqual(jobs.slice(0, 2));
  });

  it('do not begin after their timeout, or after the end of their session', async () => {
    const node = await SimulatedPool.open({ executors: 1 });
    const first = node.cast('sleeps');
    const late = node.cast('returns', { timeLeft: 2 });
    node.castMany(10);
    await node.run(2);
    node.bench.jobs.termination.endSession(node.bench.session, 'fenced', 'guardian');
    await node.run(10);
    expect(node.bench.ends(late)).toEqual(['exit deadline']);
    expect([...node.begun.keys()].at(-1)).toBe(first);
    expect(node.bench.gone).toHaveLength(1);
  });

  it('are not called unbegun by a drain while an executor has them', async () => {
    const node = await SimulatedPool.open({ executors: 1 });
    const jobs = node.castMany(34);
    node.bench.jobs.termination.drain(0);
    node.clock.advance(0);
    expect(jobs.slice(-2).flatMap((job) => node.bench.ends(job))).toEqual([
      'exit maintenance drain',
      'exit maintenance',
    ]);
  });

  it('are lost instead of run twice if the output of their executor cannot be read', async () => {
    const node = await SimulatedPool.open({ executors: 1 });
    node.cast('scribbles');
    const behind = node.cast('returns');
    await node.run(20);
    expect(node.begun.has(behind)).toBe(true);
    expect(node.bench.ends(behind)).toEqual([expect.stringContaining('exit executor_lost')]);
  });
});

describe('Jobs that compute for some milliseconds', () => {
  const open = (executors = 64): Promise<SimulatedPool> => SimulatedPool.open({ jobMs: 3, executors });
  const depths = ({ processes }: SimulatedPool): unknown[] =>
    processes.map(({ executor }) => executor.prefetched?.size);

  it('wait inside one executor for each processor, 12 ms deep', async () => {
    const node = await open();
    const jobs = node.castMany(60);
    expect(depths(node)).toEqual([4, 4]);
    await node.run(40);
    expectReplies(node, jobs);
    expect(node.processes).toHaveLength(2);
    expect(node.begunAhead).toBeGreaterThan(40);
  });

  it('stay in the line while only few wait, or others do', async () => {
    const [few, mixed] = [await open(), await open(2)];
    few.castMany(4);
    mixed.castMany(2);
    mixed.cast('returns', { priority: 1 });
    mixed.castMany(20);
    expect([...depths(few), ...depths(mixed)]).toEqual([0, 0, 0, 0]);
  });

  it('move away from behind a long one as soon as another executor is free', async () => {
    const node = await open();
    node.cast('spins');
    const jobs = node.castMany(20);
    expect(depths(node)).toEqual([4, 4]);
    await node.run(40, 0);
    expectReplies(node, jobs);
  });

  it('move away from behind a late one while the line stays long', async () => {
    const node = await open(2);
    node.cast('spins');
    node.castMany(30);
    for (const process of node.processes) process.isStarved = true;
    await node.run(16, 4);
    expect(depths(node)).toEqual([0, 0]);
  });

  it('get more executors when they begin to wait for half of their time', async () => {
    const node = await open();
    node.share = 0.4;
    for (let round = 0; round < 600; round += 1) {
      node.castMany(40 - node.bench.jobs.table.all.length);
      await node.run(1, 3);
    }
    expect(node.processes.length).toBeGreaterThan(3);
  });

  it('end like those of an executor that takes none ahead, over a long life of changing kinds', async () => {
    const live = async (isOld: boolean): Promise<string[]> => {
      const node = await SimulatedPool.open({ jobMs: 3, isOld });
      const jobs: number[] = [];
      for (let round = 0; round < 40; round += 1) {
        node.jobMs = [3, 3, 0.2, 3, 30][Math.floor(round / 4) % 5] ?? 0;
        for (let at = 0; at < 5 + ((round * 7) % 30); at += 1) {
          const deed = (['crashes', 'leaves', 'forks'] as const)[jobs.length % 97] ?? 'returns';
          jobs.push(node.cast(deed, { job: jobs.length % 61 === 0 ? 'other' : 'job' }));
        }
        await node.run(6, 10);
      }
      for (let round = 0; round < 2_000 && node.bench.jobs.table.all.length > 0; round += 1) await node.run(1, 10);
      expect(node.begunAhead > 100).toBe(!isOld);
      return jobs.flatMap((job) => node.bench.ends(job));
    };
    expect(await live(false)).toEqual(await live(true));
  });
});

it('No executor starts for jobs that one is just about to get', async () => {
  const node = await SimulatedPool.open({ jobMs: 3, spares: 1 });
  for (let round = 0; round < 100; round += 1) {
    node.castMany(32 - node.bench.jobs.table.all.length);
    await node.run(1, 3);
  }
  expect(node.processes).toHaveLength(2);
});

describe('The calls of a map', () => {
  it('are all sent ahead while they are short', async () => {
    const node = await SimulatedPool.open();
    const jobs = node.castMany(48, 'returns', { ofMap: 1 });
    await node.run(40);
    expectReplies(node, jobs);
    expect(node.begunAhead).toBe(46);
  });

  it('run 16 at once when they turn slow, and the others leave their lane free and follow later', async () => {
    const node = await SimulatedPool.open();
    node.castMany(6, 'returns', { ofMap: 1 });
    const jobs = node.castMany(40, 'sleeps', { ofMap: 1 });
    for (const expected of [16, 16, 8]) {
      await node.run(60, 5);
      const running = jobs.filter((job) => node.begun.has(job) && node.has(job));
      expect([running.length, node.bench.jobs.lanes.load['default']?.running]).toEqual([expected, expected]);
      for (const job of running) node.kill(job, 250);
    }
  });
});

it('A job of a higher priority gets the next executor before long ones that have waited', async () => {
  const node = await SimulatedPool.open({ executors: 1 });
  const [first = 0] = node.castMany(3, 'sleeps');
  await node.run(40);
  const urgent = node.cast('sleeps', { priority: 200 });
  node.kill(first, 250);
  await node.run(10);
  expect([...node.begun.keys()].slice(-2)).toEqual([first, urgent]);
});

it('The duration of a job that was sent ahead is what its executor has measured', async () => {
  const node = await SimulatedPool.open({ executors: 1 });
  const ran = vi.spyOn(node.bench.jobs.metrics, 'ran');
  vi.spyOn(node, 'began').mockImplementation((_, process) => void (process.now += 0.5));
  node.castMany(2);
  await node.clock.settle();
  for (let step = 0; step < 30; step += 1) node.processes[0]?.step();
  await node.run(1);
  expect(ran.mock.calls.filter(([job]) => job.wasSentAhead).map(([, ms]) => ms)).toEqual([0.5]);
});

it('Shared executors keep the normal priority, however many compute', async () => {
  const node = await SimulatedPool.open();
  const asked = ['a', 'b', 'c', 'd'].map(async (client) => node.pool.acquire({ kind: 'shared', incarnation: client }));
  await node.run(20, 25);
  for (const executor of await Promise.all(asked))
    executor.usage = () => ({ cpu: 0, isRunnable: true, memory: 0, files: 0, processes: 0 });
  node.castMany(3, 'spins');
  await node.run(60, 25);
  const lowered = node.processes.filter(({ isLowered }) => isLowered);
  expect(lowered.map(({ executor }) => executor.isolation)).toEqual(['exclusive']);
});

it('One computing executor for each processor keeps the normal priority, however many others sleep', async () => {
  const node = await SimulatedPool.open();
  const lowered = (jobs: number[]): number[] => jobs.filter((job) => node.begun.get(job)?.isLowered !== false);
  const sleeping = node.castMany(3, 'sleeps');
  await node.run(60);
  for (let round = 0; round < 3; round += 1) {
    const jobs = node.castMany(2, 'spins');
    await node.run(40, 25);
    expect(lowered([...sleeping, ...jobs])).toEqual([]);
    jobs.push(...node.castMany(3, 'spins'));
    await node.run(40, 25);
    expect(lowered(jobs)).toHaveLength(3);
    for (const job of jobs) node.kill(job, 0);
    await node.run(10, 25);
  }
});

it('Later jobs avoid the executors whose priority was lowered, also after the others were killed', async () => {
  const node = await SimulatedPool.open();
  const jobs = node.castMany(5, 'sleeps');
  await node.run(60);
  for (const { executor } of node.processes)
    executor.usage = () => ({ cpu: 0, isRunnable: true, memory: 0, files: 0, processes: 0 });
  await node.run(60, 25);
  expect(node.processes.filter(({ isLowered }) => isLowered)).toHaveLength(3);
  for (const job of jobs) node.kill(job, node.begun.get(job)?.isLowered === true ? 250 : 0);
  await node.run(10, 25);
  const later = node.castMany(2, 'sleeps');
  await node.run(1);
  expect(later.map((job) => node.begun.get(job)?.isLowered)).toEqual([false, false]);
});

it('The agent reads earlier verdicts before a blocking request, which comes on another socket', async () => {
  const node = await SimulatedPool.open({ executors: 1 });
  node.cast('returns');
  const job = node.cast('sleeps');
  await node.clock.settle();
  for (let step = 0; step < 20; step += 1) node.processes[0]?.step();
  const process = node.begun.get(job) as SimulatedProcess;
  const answer = vi.spyOn(process.executor, 'answer').mockReturnValue();
  process.askAside();
  expect(answer.mock.calls.map(([, , payload]) => payload)).not.toContain(jobOver);
  expectReplies(node, [job - 1]);
});

it('A job stays short if a busy machine stretches every fifth run, but not if it waits in those', () => {
  const [stretched, waiting] = [new JobStats(), new JobStats()];
  for (let run = 1; run <= 100; run += 1) {
    const isSlow = run % 5 === 0;
    stretched.ran(isSlow ? 8 : 0.1, false);
    waiting.ran(isSlow ? 8 : 0.1, isSlow);
  }
  expect([stretched.pace, waiting.pace]).toEqual(['short', 'long']);
});

it('A job that computes keeps its share if the machine stands still now and then, but not if it begins to wait', () => {
  const habit = new JobStats();
  for (let run = 1; run <= 20; run += 1) habit.measured(run % 5 === 0 ? 50 : 10, 10, 0);
  expect(habit.share).toBe(1);
  for (let run = 1; run <= 3; run += 1) habit.measured(50, 10, 0);
  expect(habit.share).toBeLessThan(0.5);
});
