import { virtualClock } from '@muster/base/testing';
import type { VirtualClock } from '@muster/base/testing';
import type { Executor, Usage } from '../src/contract/executor.ts';
import { CpuShares } from '../src/pool/cpu-shares.ts';
import { Pool } from '../src/pool/pool.ts';
import type { PoolSettings } from '../src/pool/pool-options.ts';
import type { ExecutorListener, PooledExecutor } from '../src/pool/pool-entry.ts';

/** What a job does, in this order. Times are milliseconds. */
export interface Work {
  readonly name?: string;
  readonly client?: string;
  readonly priority?: number;
  readonly node?: number;
  /** It is an exclusive stream of a shard. */
  readonly isStream?: boolean;
  /** Only with the name `finite`: it is such a stream without a shard. */
  readonly isWhole?: boolean;
  /** It waits until so many jobs of its name have begun. */
  readonly meets?: number;
  /** It keeps a processor busy meanwhile. */
  readonly spins?: boolean;
  /** It waits for this child job. */
  readonly child?: Work;
  /** It comes from a queue. */
  readonly isRationed?: boolean;
  readonly waits?: number;
  readonly computes?: number;
  /** Bytes that its executor keeps from then on. */
  readonly allocates?: number;
}

export interface MachineOptions extends Partial<PoolSettings> {
  readonly nodes?: number;
  /** Number of foreign processes that always compute. */
  readonly rivals?: number;
  /** The limit of the container, and what an idle executor takes, in bytes. */
  readonly container?: { readonly limit: number; readonly executor: number };
  /** The system tells nothing about threads, like macOS and Windows. */
  readonly isCoarse?: boolean;
}

const startMs = 150;

const finite = { name: 'finite', stream: true, isolation: 'exclusive', lane: 'default', isFinite: true } as const;

interface Running {
  readonly work: Work;
  readonly since: number;
  readonly ranBefore: number;
  waits: number;
  computes: number;
  hasChild: boolean;
  readonly end: () => void;
}

/** An executor that shares the processors of its machine with the others. */
class Process implements Partial<PooledExecutor> {
  used = false;
  ending = false;
  ran = 0;
  waited = 0;
  bytes: number;
  job: Running | undefined;
  readonly listener: ExecutorListener;
  readonly #machine: MachineBench;

  constructor(listener: ExecutorListener, machine: MachineBench) {
    this.listener = listener;
    this.#machine = machine;
    this.bytes = machine.options.container?.executor ?? 0;
  }

  get isComputing(): boolean {
    const { job } = this;
    if (job === undefined) return this.ran < startMs;
    if (!this.#machine.hasMet(job.work)) return job.work.spins === true;
    return !job.hasChild && job.waits <= 0;
  }

  /** A millisecond passes, in which it gets this part of a processor if it wants one. */
  tick(part: number): void {
    const { job, listener, isComputing } = this;
    if (isComputing) [this.ran, this.waited] = [this.ran + part, this.waited + 1 - part];
    if (job === undefined) return void (isComputing && !this.isComputing && listener.loaded([finite]));
    if (!this.#machine.hasMet(job.work) || job.hasChild) return;
    if (!isComputing) return void (job.waits -= 1);
    if ((job.computes -= part) > 0) return;
    this.job = undefined;
    job.end();
    const computed = this.#machine.options.isCoarse === true ? this.ran - job.ranBefore : undefined;
    const fit = { type: 'fit', verdict: 'clean', why: '', took: this.#machine.clock.now() - job.since } as const;
    listener.timed({ ...fit, computed });
    listener.fit('clean', '');
  }

  lend(): void {}

  usage(): Usage {
    const usage = { cpu: this.ran / 1_000, memory: 0, files: 0, processes: 0 };
    return this.#machine.options.isCoarse === true ? usage : { ...usage, isComputing: this.isComputing };
  }

  times() {
    return this.#machine.options.isCoarse === true ? undefined : { ran: this.ran, waited: this.waited, children: 0 };
  }

  async kill(why: string): Promise<void> {
    this.ending = true;
    this.listener.ending(why, true);
    this.#machine.processes.delete(this);
    this.#machine.clock.soon(() => this.listener.gone(why));
  }
}

/** Real pools on a simulated machine with two processors, on virtual time. */
export class MachineBench {
  readonly clock: VirtualClock = virtualClock(1_000);
  readonly options: MachineOptions;
  readonly pools: Pool[];
  readonly processes: Set<Process> = new Set();
  readonly warnings: string[] = [];
  /** The jobs in the order in which they have begun, and ended. */
  readonly begun: Work[] = [];
  readonly ended: Work[] = [];
  /** When each job was last said to wait for a processor. */
  readonly reported: Map<Work, number> = new Map();
  /** The most executors, and bytes, that there have been at once. */
  readonly peak = { processes: 0, bytes: 0 };

  private constructor(options: MachineOptions) {
    const { nodes = 1, container } = (this.options = options);
    const { clock } = this;
    const needs = Array.from({ length: nodes }, () => ({ at: -Infinity, need: 0 }));
    const boardOf = (index: number) => ({
      write: (need: number) => void (needs[index] = { at: clock.now(), need }),
      read: (ms: number) =>
        needs.reduce((sum, { at, need }, node) => sum + (node !== index && clock.now() - at < ms ? need : 0), 0),
    });
    const of = ({ executor }: { executor: unknown }): number => (executor as Process).bytes;
    this.pools = needs.map(
      (_, index) =>
        new Pool(
          {
            ...{ jobs: 'jobs.mjs', node: 'n', clock, limits: { executors: 64, shared: 2 }, loadTimeout: 60_000 },
            ...{ processors: 2, starts: 2 / nodes, spares: 2 / nodes, warn: (line) => void this.warnings.push(line) },
            cpuShares: nodes > 1 ? new CpuShares(2, nodes, boardOf(index)) : undefined,
            memory: container && {
              limit: container.limit,
              nodes,
              keepsSpares: 'spares' in options,
              used: () => this.bytes,
              of,
            },
            ...options,
          },
          {
            launch: async (listener) => {
              const process = new Process(listener, this);
              this.processes.add(process);
              return process as unknown as PooledExecutor;
            },
            load: async () => undefined,
            follow: () => undefined,
            hasDescendants: () => false,
            clear: async () => undefined,
            close: async () => undefined,
          },
        ),
    );
  }

  /** A machine whose pools have their spares. */
  static async open(options: MachineOptions = {}): Promise<MachineBench> {
    const machine = new MachineBench(options);
    for (const pool of machine.pools) void pool.open();
    await machine.pass(2_000);
    return machine;
  }

  get bytes(): number {
    return [...this.processes].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  hasMet({ name, meets = 0 }: Work): boolean {
    return meets === 0 || this.begun.filter((work) => work.name === name).length >= meets;
  }

  /** Runs a job, and calls `then` at its end. */
  run(work: Work, then: () => void = () => undefined): void {
    const { name = 'job', client = 'a', priority = 128, node = 0 } = work;
    const pool = this.pools[node] as Pool;
    const granted = (executor: Executor): void => this.#begin(pool, executor, work, then);
    const refused = (error: Error): void => void this.warnings.push(error.message);
    const waitsForProcessor = (): void => void this.reported.set(work, this.clock.now());
    if (work.isStream === true)
      Promise.resolve(
        pool.acquire({
          kind: 'generator',
          incarnation: client,
          name,
          priority,
          isRead: work.isWhole !== true,
          waitsForProcessor,
        }),
      ).then(granted, refused);
    else {
      const facts = { name, incarnation: client, lane: 'default', priority, spawnLimits: undefined, isMetered: false };
      pool.request({
        ...facts,
        isRationed: work.isRationed,
        task: () => undefined,
        granted,
        refused,
        waitsForProcessor,
      });
    }
  }

  /** Starts so many jobs at once, evenly over the nodes unless the work names one. */
  burst(count: number, work: Work, then?: (work: Work) => void): void {
    for (let at = 0; at < count; at += 1) {
      const own = { node: at % this.pools.length, ...work };
      this.run(own, () => then?.(own));
    }
  }

  /** Keeps so many jobs in flight, until the returned function is called. */
  load(count: number, work: Work): () => void {
    let isOn = true;
    const again = (own: Work): void => this.clock.soon(() => isOn && this.run(own, () => again(own)));
    this.burst(count, work, again);
    return () => void (isOn = false);
  }

  async pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    for (let at = 0; at < ms && !isDone(); at += 1) {
      const all = [...this.processes];
      const part = Math.min(1, 2 / (all.filter(({ isComputing }) => isComputing).length + (this.options.rivals ?? 0)));
      for (const process of all) process.tick(part);
      this.peak.processes = Math.max(this.peak.processes, all.length);
      this.peak.bytes = Math.max(this.peak.bytes, this.bytes);
      this.clock.advance(1);
      for (let turn = 0; turn < 4; turn += 1) await Promise.resolve();
    }
  }

  /** Number of jobs with this name that end in the next so many ms. */
  async endsWithin(ms: number, name?: string): Promise<number> {
    const before = this.ended.length;
    await this.pass(ms);
    return this.ended.slice(before).filter((work) => work.name === name).length;
  }

  #begin(pool: Pool, executor: Executor, work: Work, then: () => void): void {
    const process = executor as unknown as Process;
    const { waits = 0, computes = 0.2, allocates = 0, child } = work;
    const end = (): void => (this.ended.push(work), pool.release(executor), then());
    const job = { work, since: this.clock.now(), ranBefore: process.ran, waits, computes, hasChild: !!child, end };
    Object.assign(process, { job, used: true, bytes: Math.max(process.bytes, allocates) });
    this.begun.push(work);
    if (child === undefined) return;
    this.clock.soon(() => {
      const suspension = pool.suspend(executor);
      this.run(child, () => void Promise.resolve(suspension?.resume()).then(() => (job.hasChild = false)));
    });
  }
}
