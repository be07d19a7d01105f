import { describe, expect, it } from 'vitest';
import { MachineBench, type Work } from '../../test/machine-bench.ts';

const mebi = 2 ** 20;
const systems = [
  ['Linux', {}],
  ['a system that tells nothing about threads', { isCoarse: true }],
] as const;

describe.each(systems)('On %s, a pool with two processors', (_, system) => {
  it.each([3, 30, 300])('runs jobs that compute for %i ms in two executors, at full speed', async (computes) => {
    const machine = await MachineBench.open(system);
    machine.load(32, { computes });
    expect(await machine.endsWithin(6_000)).toBeGreaterThan((0.7 * 12_000) / computes);
    // Spares are kept beside jobs that take longer than a start.
    expect(machine.peak.processes).toBe(computes < 300 ? 2 : 4);
  });

  it('grows for jobs that wait, and shrinks within seconds', async () => {
    const machine = await MachineBench.open(system);
    const stop = machine.load(32, { waits: 20 });
    await machine.pass(5_000);
    expect(await machine.endsWithin(1_000)).toBeGreaterThan(1_200);
    stop();
    await machine.pass(6_000);
    expect(machine.processes.size).toBe(2);
  });

  it('keeps the same executors while long jobs come with short pauses', async () => {
    const machine = await MachineBench.open(system);
    const seen = new Set();
    for (let round = 0; round < 20; round += 1) {
      machine.burst(2, { waits: 600 });
      await machine.pass(1_500);
      for (const one of machine.processes) seen.add(one);
    }
    expect(seen.size).toBe(4);
  });

  it('shrinks when the same job begins to compute', async () => {
    const machine = await MachineBench.open(system);
    const stop = machine.load(16, { waits: 20 });
    await machine.pass(3_000);
    stop();
    machine.load(16, { computes: 30 });
    await machine.pass(12_000);
    expect(machine.processes.size).toBe(2);
  });

  it.each([
    ['asleep', 64, false],
    ['spinning', 16, true],
  ])('gives a process to each of the jobs that wait for each other, %s, every time', async (__, count, spins) => {
    const machine = await MachineBench.open(system);
    for (const round of [1, 2]) {
      machine.burst(count, { meets: round * count, spins });
      await machine.pass(15_000, () => machine.ended.length === round * count);
      expect(machine.ended).toHaveLength(round * count);
    }
  });
});

describe('A pool with two processors', () => {
  it('takes a busy machine neither for jobs that wait, nor for jobs that compute', async () => {
    const [computing, waiting] = [await MachineBench.open({ rivals: 6 }), await MachineBench.open({ rivals: 6 })];
    computing.load(32, { computes: 30 });
    waiting.load(16, { waits: 50 });
    await Promise.all([computing.pass(8_000), waiting.pass(8_000)]);
    expect(computing.peak.processes).toBe(2);
    expect(waiting.processes.size).toBeGreaterThanOrEqual(16);
  });

  it('starts no third process while its only one is between two jobs', async () => {
    const machine = await MachineBench.open({ spares: 1 });
    machine.load(32, { computes: 1 });
    await machine.pass(1_000);
    expect(machine.peak.processes).toBe(2);
  });

  it('runs about twice as many jobs that compute for half of their time', async () => {
    const machine = await MachineBench.open();
    machine.load(32, { waits: 20, computes: 20 });
    await machine.pass(8_000);
    expect(await machine.endsWithin(1_000)).toBeGreaterThan(60);
    expect(machine.processes.size).toBeLessThanOrEqual(5);
  });

  it('makes room beside jobs that have computed for long, until it knows that they always do', async () => {
    const machine = await MachineBench.open();
    machine.load(32, { computes: 1_000 });
    await machine.pass(900);
    expect(machine.begun.length).toBeGreaterThan(2);
    await machine.pass(20_000);
    expect([...machine.processes].filter(({ job }) => job !== undefined)).toHaveLength(2);
  });

  it.each([{ name: 'other' }, { client: 'b' }, { priority: 1 }])(
    'lets a job with %j pass those that wait for the processors',
    async (other) => {
      const machine = await MachineBench.open();
      machine.burst(32, { computes: 200 });
      machine.run(other);
      await machine.pass(1_000, () => machine.ended.includes(other));
      expect(machine.ended.indexOf(other)).toBeLessThanOrEqual(4);
      expect(machine.ended).toContain(other);
    },
  );

  it('does not run waiting jobs one by one because others compute', async () => {
    const machine = await MachineBench.open();
    machine.load(32, { computes: 100 });
    machine.load(8, { name: 'fetch', waits: 20 });
    await machine.pass(4_000);
    expect(await machine.endsWithin(1_000, 'fetch')).toBeGreaterThan(250);
  });

  it('prefers the higher priority, and lets clients take turns', async () => {
    const machine = await MachineBench.open({ limits: { executors: 2, shared: 2 } });
    machine.burst(8, { computes: 30 });
    machine.burst(3, { computes: 30, client: 'b' });
    machine.burst(3, { computes: 30, priority: 200 });
    await machine.pass(1_000);
    const order = machine.begun.map(({ client = 'a', priority }) => (priority === undefined ? client : '!'));
    expect(order.join('')).toBe('aa!!!bababaaaa');
  });

  it('starts few processes for a burst of short streams, and one for each that its reader needs at once', async () => {
    const machine = await MachineBench.open();
    machine.burst(64, { isStream: true, computes: 20 });
    await machine.pass(3_000);
    expect([machine.ended.length, machine.peak.processes]).toEqual([64, 2]);
    machine.burst(12, { isStream: true, meets: 76 });
    await machine.pass(3_000);
    expect(machine.ended).toHaveLength(76);
  });
});

describe('A pool that runs four waiting jobs for each processor', () => {
  const open = (): Promise<MachineBench> => MachineBench.open({ maxWaitingPerProcessor: 4, spares: 1 });

  it('stops there, and names the way out once', async () => {
    const machine = await open();
    machine.load(32, { waits: 20 });
    await machine.pass(5_000);
    expect(machine.peak.processes).toBe(8);
    expect(machine.warnings).toEqual([expect.stringContaining("isolation: 'shared'")]);
  });

  it('runs as many as a queue gives it, and calls get their eight beside them', async () => {
    const machine = await open();
    machine.load(24, { name: 'queued', waits: 200, isRationed: true });
    machine.load(24, { waits: 200 });
    await machine.pass(8_000);
    expect(machine.peak.processes).toBeGreaterThanOrEqual(32);
    expect(machine.peak.processes).toBeLessThan(36);
  });

  it.each([
    ['overdue jobs', { meets: 20 }],
    ['streams', { meets: 20, isStream: true }],
    ['waiting parents', { child: { name: 'child', meets: 20 } }],
  ])('does not count %s', async (_, work) => {
    const machine = await open();
    machine.burst(20, work);
    await machine.pass(12_000);
    expect(machine.ended.filter(({ name }) => name === undefined)).toHaveLength(20);
  });
});

describe('Two local nodes', () => {
  const running = ({ processes }: MachineBench): number => [...processes].filter(({ job }) => job).length;

  it('divide the processors, and one may use both while the other is idle', async () => {
    const [both, one] = [await MachineBench.open({ nodes: 2 }), await MachineBench.open({ nodes: 2 })];
    both.load(32, { computes: 30 });
    one.load(32, { computes: 30, node: 0 });
    await Promise.all([both.pass(3_010), one.pass(3_010)]);
    expect([both.peak.processes, running(one)]).toEqual([2, 2]);
  });

  const container = { limit: 400 * mebi, executor: 45 * mebi };

  it.each([
    ['short', { waits: 150 }],
    ['slow', { waits: 3_000 }],
    ['large', { waits: 150, allocates: 90 * mebi }],
  ])('stay within their container through a burst of %s jobs', async (_, work) => {
    const machine = await MachineBench.open({ nodes: 2, container });
    machine.burst(40, work);
    await machine.pass(40_000, () => machine.ended.length === 40);
    expect(machine.ended).toHaveLength(40);
    expect(machine.peak.bytes).toBeLessThanOrEqual(container.limit);
    expect(machine.peak.bytes).toBeGreaterThan(0.4 * container.limit);
  });

  it.each([
    ['streams', 12, { meets: 12, isStream: true }],
    ['waiting parents and their children', 1, { child: { child: { child: { child: { child: { child: {} } } } } } }],
  ])('start processes for %s whatever memory they take', async (_, count, work) => {
    const machine = await MachineBench.open({ nodes: 2, container: { ...container, limit: 100 * mebi } });
    machine.burst(count, work);
    await machine.pass(5_000);
    expect(machine.ended.length).toBe(machine.begun.length);
    expect(machine.begun.length).toBeGreaterThanOrEqual(7);
  });

  const part = { name: 'finite', isStream: true, priority: 129 };
  const whole = { name: 'finite', isStream: true, isWhole: true };

  it.each([
    ['finite streams', { ...whole, waits: 3_000 }],
    ['finite streams that wait for their own node', { ...whole, child: { ...part, waits: 1_500 } }],
    ['finite streams that wait for the other node', { ...whole, node: 0, child: { ...part, node: 1, waits: 1_500 } }],
  ])('stay within their container through a burst of %s', async (_, work) => {
    const machine = await MachineBench.open({ nodes: 2, container });
    machine.burst(20, work);
    const wholes = (): Work[] => machine.ended.filter(({ isWhole }) => isWhole);
    await machine.pass(60_000, () => wholes().length === 20);
    expect(wholes()).toHaveLength(20);
    // A part gets a process in any case, if nothing else can end.
    expect(machine.peak.bytes).toBeLessThanOrEqual(container.limit + container.executor);
  });

  it('finish finite streams and their parts if no process fits at all', async () => {
    const machine = await MachineBench.open({ nodes: 2, container: { ...container, limit: 100 * mebi } });
    machine.burst(10, { ...whole, child: { ...part, priority: 128, waits: 100 } });
    await machine.pass(30_000, () => machine.ended.length === 20);
    expect(machine.ended).toHaveLength(20);
  });

  it('give the process that was started for a function to none of the finite streams that wait for a processor', async () => {
    const machine = await MachineBench.open({ spares: 0 });
    machine.load(40, { ...part, computes: 100 });
    await machine.pass(2_000);
    machine.run({ name: 'write' });
    expect(await machine.endsWithin(600, 'write')).toBe(1);
    await machine.pass(1_000);
    expect([...machine.processes].filter(({ job }) => job)).toHaveLength(2);
  });

  it('give a finite stream the process that it has warmed up, and not the oldest', async () => {
    const machine = await MachineBench.open();
    const busy = () => [...machine.processes].findIndex(({ job }) => job?.work.name === 'finite');
    machine.run({ waits: 100 });
    machine.run({ ...whole, waits: 100 });
    await machine.pass(10);
    expect(busy()).toBe(1);
    await machine.pass(500);
    machine.run({ ...whole, waits: 100 });
    await machine.pass(10);
    expect(busy()).toBe(1);
  });

  it('keep the spares that were asked for', async () => {
    const machine = await MachineBench.open({ nodes: 2, spares: 3, container: { ...container, limit: 100 * mebi } });
    expect(machine.processes.size).toBe(6);
  });

  it('start a process for a small job beside a large one that has not ended', async () => {
    const machine = await MachineBench.open({ nodes: 2, container });
    machine.run({ name: 'large', waits: 60_000, allocates: 200 * mebi });
    await machine.pass(1_000);
    machine.run({ name: 'small', waits: 60_000 });
    machine.run({ name: 'tiny', priority: 200 });
    await machine.pass(4_000, () => machine.ended.length > 0);
    expect(machine.ended[0]?.name).toBe('tiny');
  });

  it('give the process that was started for a small job to no large one', async () => {
    const machine = await MachineBench.open({ spares: 0, container: { limit: 400 * mebi, executor: 20 * mebi } });
    machine.burst(8, { name: 'large', waits: 3_000, allocates: 140 * mebi });
    for (let round = 1; round <= 5; round += 1) {
      await machine.pass(1_500);
      machine.run({ name: 'tiny' });
      expect(await machine.endsWithin(1_200, 'tiny')).toBe(1);
    }
    expect(machine.peak.bytes).toBeLessThanOrEqual(400 * mebi);
    expect(machine.ended).toHaveLength(13);
  });

  it('keep the spares that were asked for beside a large job', async () => {
    const machine = await MachineBench.open({ spares: 2, container });
    machine.run({ waits: 60_000, allocates: 200 * mebi });
    await machine.pass(2_000);
    expect(machine.processes.size).toBe(3);
  });

  it('end executors when their jobs outgrow the container', async () => {
    const machine = await MachineBench.open({ nodes: 2, container });
    const stop = machine.load(32, { waits: 50 });
    await machine.pass(2_000);
    stop();
    machine.load(32, { waits: 50, allocates: 100 * mebi });
    await machine.pass(4_000);
    expect(machine.bytes).toBeLessThanOrEqual(container.limit);
  });
});

describe('A job that waits in a pool', () => {
  it.each([
    ['function', false],
    ['stream', true],
  ])('is reported again and again if it is a %s that lacks only a processor', async (_, isStream) => {
    const machine = await MachineBench.open();
    const jobs = Array.from({ length: 12 }, () => ({ computes: 1_000, isStream }));
    for (const work of jobs) machine.run(work);
    const since = machine.clock.now();
    let longest = 0;
    await machine.pass(10_000, () => {
      for (const work of jobs.filter((each) => !machine.begun.includes(each)))
        longest = Math.max(longest, machine.clock.now() - (machine.reported.get(work) ?? since));
      return machine.begun.length === jobs.length;
    });
    expect(machine.reported.size).toBeGreaterThan(6);
    // Its process has to start, too.
    expect(longest).toBeLessThan(1_200);
  });

  it('is reported every 100 ms behind jobs that are well known', async () => {
    const machine = await MachineBench.open();
    machine.load(32, { computes: 20 });
    await machine.pass(2_000);
    const work = { computes: 20 };
    const since = machine.clock.now();
    machine.run(work);
    let longest = 0;
    await machine.pass(1_000, () => {
      longest = Math.max(longest, machine.clock.now() - (machine.reported.get(work) ?? since));
      return machine.begun.includes(work);
    });
    expect(machine.reported.has(work)).toBe(true);
    expect(longest).toBeLessThanOrEqual(105);
  });

  it.each([
    ['an executor', { limits: { executors: 2, shared: 2 } }, { computes: 1_000 }],
    ['memory', { container: { limit: 200 * mebi, executor: 45 * mebi } }, { waits: 60_000 }],
    ['its turn among jobs that sleep', { maxWaitingPerProcessor: 1 }, { waits: 900 }],
  ])('is not reported if it lacks %s', async (_, options, work) => {
    const machine = await MachineBench.open(options);
    machine.burst(20, work);
    await machine.pass(3_000);
    machine.reported.clear();
    await machine.pass(3_000);
    expect(machine.begun.length).toBeLessThan(20);
    expect(machine.reported.size).toBe(0);
  });
});
