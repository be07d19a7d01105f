import type { Cast } from '@muster/rexi';
import { rounds } from '@muster/rexi/testing';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JobsBench, type JobsBenchOptions } from '../../../test/jobs-bench.ts';
import { type FakeExecutor, PoolBench } from '../../../test/pool-bench.ts';
import type { PoolSettings } from '../../pool/pool-options.ts';
import type { Job } from './job.ts';

/** What a job does: it waits for its children, or else until `isDone`, or else for `ms`. */
interface Work {
  readonly name: 'parent' | 'other' | 'leaf';
  readonly children?: readonly Work[];
  readonly isDone?: () => boolean;
  readonly ms?: number;
}

const most = 16;
const roomy = { limits: { executors: 3 * most, shared: 2, suspended: most } };
const leaf = (ms: number): Work => ({ name: 'leaf', ms });
const parentOf = (...children: Work[]): Work => ({ name: 'parent', children });

/** The jobs and the pool of a node that can hold 16 parents, and a coordinator that casts their children. */
class Node {
  readonly pool: PoolBench;
  readonly bench: JobsBench;
  /** The counters of the calls that have begun. */
  readonly begun: number[] = [];
  readonly failures: string[] = [];
  /** The most parents that there have been at once. */
  peak = 0;
  readonly #open: Map<number, { readonly work: Work; readonly ended: () => void }> = new Map();
  readonly #running: Map<Job, () => boolean> = new Map();
  #counter = 0;

  private constructor(pool: PoolBench, lanes: JobsBenchOptions['lanes'] = {}) {
    this.pool = pool;
    this.bench = new JobsBench({ scripts: {}, use: pool.pool, lanes }, pool.clock);
  }

  static async open(settings: Partial<PoolSettings> = {}, lanes?: JobsBenchOptions['lanes']): Promise<Node> {
    const pool = new PoolBench({ limits: { executors: most, shared: 2, suspended: most }, ...settings });
    pool.habits.jobs = ['parent', 'other', 'leaf'];
    await pool.during(pool.pool.open());
    return new Node(pool, lanes);
  }

  cast(work: Work, rest: Partial<Cast> = {}, ended = (): void => undefined): number {
    const counter = (this.#counter += 1);
    this.#open.set(counter, { work, ended });
    void this.bench.cast(work.name, counter, rest);
    return counter;
  }

  get left(): number {
    return this.bench.jobs.all.length;
  }

  burst(count: number, work: Work): number[] {
    return Array.from({ length: count }, () => this.cast(work));
  }

  /** Lets time pass until all jobs have ended, for `ms` at most. */
  async run(ms: number = 600_000): Promise<void> {
    for (let passed = 0; passed < ms && this.left > 0; passed += 50) {
      for (const [job, isDone] of this.#running) if (isDone()) this.#end(job);
      for (const job of this.bench.jobs.all) if (job.state === 'sent') this.#begin(job);
      this.peak = Math.max(this.peak, this.pool.pool.roomForParents().waiting);
      await this.pool.clock.pass(50);
    }
  }

  #begin(job: Job): void {
    const { clock, jobs } = this.bench;
    const { children = [], ms = 0, isDone } = this.#open.get(job.counter)?.work ?? {};
    const until = clock.now() + ms;
    job.state = 'running';
    (job.executor as FakeExecutor).put(job.counter);
    if (children.length === 0) {
      this.#running.set(job, isDone ?? (() => clock.now() >= until));
      return;
    }
    this.begun.push(job.counter);
    let left = children.length;
    try {
      for (const child of children) {
        jobs.parents.suspend(job);
        this.cast(child, { isChild: true }, () => void jobs.parents.resume(job).then(() => (left -= 1)));
      }
    } catch (error) {
      this.failures.push((error as { code: string }).code);
      left = 0;
    }
    this.#running.set(job, () => left === 0);
  }

  #end(job: Job): void {
    const executor = job.executor as FakeExecutor;
    this.#running.delete(job);
    executor.finish(job.counter);
    this.bench.jobs.termination.finish(job);
    executor.settle();
    this.#open.get(job.counter)?.ended();
  }
}

describe('Calls of a job that has had children', () => {
  it('all finish in a burst, however wide, deep and slow their children are', async () => {
    const shape = fc.record({
      count: fc.integer({ min: 17, max: 70 }),
      depth: fc.integer({ min: 1, max: 3 }),
      width: fc.integer({ min: 1, max: 3 }),
      ms: fc.constantFrom(0, 200, 3_000),
      loads: fc.constantFrom(5, 90, 1_500),
    });
    await fc.assert(
      fc.asyncProperty(shape, async ({ count, depth, width, ms, loads }) => {
        const node = await Node.open();
        node.pool.habits.loads = loads;
        let work = parentOf(...Array.from({ length: width }, () => leaf(ms)));
        for (let level = 1; level < depth; level += 1) work = parentOf(work);
        node.burst(count, work);
        await node.run();
        expect([node.failures, node.left, node.begun.length]).toEqual([[], 0, count * depth]);
      }),
      { numRuns: rounds(40, 3), examples: [[{ count: 17, depth: 3, width: 1, ms: 3_000, loads: 1_500 }]] },
    );
  }, 120_000);

  it('all finish if a job makes the burst, whether or not its levels have the same name', async () => {
    const shape = fc.record({
      count: fc.integer({ min: 17, max: 50 }),
      levels: fc.array(fc.constantFrom('parent', 'other'), { minLength: 1, maxLength: 3 }),
      width: fc.integer({ min: 1, max: 2 }),
      ms: fc.constantFrom(0, 200, 3_000, 12_000),
      loads: fc.constantFrom(5, 90, 1_500),
    });
    await fc.assert(
      fc.asyncProperty(shape, async ({ count, levels, width, ms, loads }) => {
        const node = await Node.open(roomy);
        node.pool.habits.loads = loads;
        let work = leaf(ms);
        for (const name of levels) work = { name, children: Array<Work>(width).fill(work) };
        node.cast(parentOf(...Array<Work>(count).fill(work)));
        await node.run(3_000_000);
        expect([node.failures, node.left]).toEqual([[], 0]);
      }),
      {
        numRuns: rounds(30, 4),
        examples: [[{ count: 17, levels: ['other', 'parent', 'parent'], width: 1, ms: 0, loads: 1_500 }]],
      },
    );
  }, 120_000);

  it('are only a few at a time while memory is short, also if a job makes them', async () => {
    const node = await Node.open({ memory: { limit: 100, nodes: 1, used: () => 80, of: () => 1 } });
    node.cast({ name: 'other', children: Array<Work>(30).fill(parentOf(leaf(1_500))) });
    await node.run();
    expect([node.peak, node.failures, node.left]).toEqual([5, [], 0]);
  });

  it('all begin if a job makes them, they need each other, and the node can hold them', async () => {
    const node = await Node.open(roomy);
    const meets = parentOf({ name: 'leaf', isDone: () => node.begun.length === most });
    node.cast({ name: 'other', children: Array<Work>(most - 1).fill(meets) });
    await node.run(20_000);
    expect([node.failures, node.left]).toEqual([[], 0]);
  });

  it('all begin if they need each other, and the node can hold them', async () => {
    const node = await Node.open();
    node.burst(most, parentOf({ name: 'leaf', isDone: () => node.begun.length === most }));
    await node.run(20_000);
    expect([node.failures, node.left]).toEqual([[], 0]);
  });

  it('fail with `overloaded` after half a minute if more need each other, but not while their children compute', async () => {
    const node = await Node.open(roomy);
    let isComputing = true;
    node.burst(most + 1, parentOf({ name: 'leaf', isDone: () => node.begun.length > most }));
    await node.run(20_000);
    for (const executor of node.pool.alive)
      executor.usage = () => ({ cpu: 0, memory: 0, files: 0, processes: 0, isComputing });
    await node.run(35_000);
    expect([node.begun.length, node.failures]).toEqual([most, []]);
    isComputing = false;
    for (let other = 0; other < 7; other += 1) {
      node.cast(leaf(0), { isChild: true });
      await node.run(5_000);
    }
    expect([node.failures[0], node.left]).toEqual(['overloaded', 0]);
  });

  it('wait for more than half a minute as long as other parents get answers', async () => {
    const node = await Node.open(roomy);
    node.burst(4 * most, parentOf(leaf(20_000)));
    await node.run();
    expect([node.failures, node.left]).toEqual([[], 0]);
  });

  it('fail with `overloaded` if they nest too deeply', async () => {
    const node = await Node.open();
    let work = leaf(0);
    for (let level = 0; level <= most; level += 1) work = parentOf(work);
    node.cast(work);
    await node.run(10_000);
    expect([node.failures, node.left]).toEqual([['overloaded'], 0]);
  });

  it('are only a few at a time while memory is short', async () => {
    const node = await Node.open({ memory: { limit: 100, nodes: 1, used: () => 80, of: () => 1 } });
    node.burst(30, parentOf(leaf(1_500)));
    await node.run();
    expect([node.peak, node.begun.length]).toEqual([4, 30]);
  });

  it('are not slowed down by the many parents of another job', async () => {
    const node = await Node.open(roomy);
    node.burst(12, { name: 'other', children: [{ name: 'leaf', isDone: () => false }] });
    node.cast(parentOf(leaf(0)));
    await node.run(5_000);
    for (let call = 0; call < 5; call += 1) {
      const counter = node.cast(parentOf(leaf(0)));
      await node.run(400);
      expect(node.begun.at(-1)).toBe(counter);
    }
  });

  it('pass one after the other behind many long ones, if they end without children', async () => {
    const node = await Node.open(roomy);
    node.burst(13, parentOf({ name: 'leaf', isDone: () => false }));
    await node.run(15_000);
    node.burst(20, { name: 'parent' });
    await node.run(5_000);
    expect(node.left).toBe(2 * 13);
  });

  it('are fewer while memory is short if their children are parents too', async () => {
    const node = await Node.open({ memory: { limit: 100, nodes: 1, used: () => 80, of: () => 1 } });
    const work = parentOf(parentOf(leaf(200)), parentOf(leaf(200)), parentOf(leaf(200)));
    node.cast(work);
    await node.run();
    node.burst(6, work);
    await node.run();
    expect([node.peak, node.left]).toEqual([4, 0]);
  });

  describe('that are held back', () => {
    async function full(lanes?: JobsBenchOptions['lanes']): Promise<{ node: Node; free: () => void }> {
      const node = await Node.open(roomy, lanes);
      let free = 0;
      node.burst(most, parentOf({ name: 'leaf', isDone: () => free > 0 && (free -= 1) === 0 }));
      await node.run(15_000);
      return { node, free: () => (free += 1) };
    }

    it('let other jobs pass, and begin by priority unless they are cancelled', async () => {
      const { node, free } = await full();
      const [usual = 0, cancelled = 0] = node.burst(2, parentOf(leaf(0)));
      const urgent = node.cast(parentOf(leaf(0)), { priority: 200 });
      node.cast({ name: 'other' });
      await node.bench.kill(cancelled);
      await node.run(1_000);
      const rest = node.bench.jobs.all.slice(2 * most);
      expect(rest.map(({ counter, state }) => [counter, state])).toEqual([usual, urgent].map((one) => [one, 'queued']));
      expect(node.bench.said(usual)).toEqual(['ping']);
      free();
      await node.run(5_000);
      expect(node.begun.slice(most)).toEqual([urgent, usual]);
    });

    it("count towards the limit of their lane's queue", async () => {
      const { node } = await full({ default: { queue: 2 } });
      const calls = node.burst(3, parentOf(leaf(0)));
      await node.run(100);
      expect(calls.map((call) => node.bench.ends(call))).toEqual([[], [], ['exit overloaded']]);
    });
  });
});
