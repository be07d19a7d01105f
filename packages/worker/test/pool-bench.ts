import type { Clock } from '@muster/rexi';
import { virtualClock } from '@muster/base/testing';
import type { VirtualClock } from '@muster/base/testing';
import type { Isolation, JobEntry, SpawnLimits, Usage, ExecutorRequest } from '../src/contract/executor.ts';
import { Pool } from '../src/pool/pool.ts';
import type { PoolSettings } from '../src/pool/pool-options.ts';
import type { ExecutorListener, ExecutorSource, PooledExecutor } from '../src/pool/pool-entry.ts';

/** How the processes of a bench behave. Times are milliseconds; Infinity: never. */
export interface Habits {
  /** Until there is a process; negative: there is none to be had. */
  launches: number;
  /** Until the reaper answers. */
  watched: number;
  /** Until the jobs module is loaded; negative: it cannot be. */
  loads: number;
  /** Whether they compute all the time. */
  computes: boolean;
  /** The names of the jobs in the module. */
  jobs: readonly string[];
  /** From the end of a job that was alone until it is known that it has left nothing. */
  settles: number;
  /** From a kill until the process is gone. */
  dies: number;
}

/** The fields that a test may set in a request. */
interface RequestFields {
  readonly name?: string;
  readonly spawnLimits?: SpawnLimits;
  readonly willOffer?: () => boolean;
  readonly waitsForOffers?: boolean;
  readonly getSignal?: () => AbortSignal;
}

const requiredFields = {
  function: {},
  generator: { name: 'feed', isRead: false },
  shared: {},
  actor: { willOffer: () => false },
  builtin: { willOffer: () => false },
};

/** An executor without a process, in which tasks are numbers. It breaks a test that runs one in it once it ends. */
export class FakeExecutor implements PooledExecutor {
  hasUnfinished = false;
  warmMs = 0;
  readonly id: number;
  readonly pid: undefined = undefined;
  isolation: Isolation = 'shared';
  used = false;
  ending = false;
  /** What its last job has left is not known yet. */
  settling = false;
  company = false;
  /** The names of the jobs that it has loaded. */
  jobs: readonly string[] = [];
  readonly tasks: Set<number> = new Set();
  readonly abortedTasks: Set<number> = new Set();
  /** Tasks that were in it when it died, or that were put there afterwards. */
  readonly lost: number[] = [];
  readonly listener: ExecutorListener;
  readonly spawnLimits: SpawnLimits;
  readonly #clock: Clock;
  readonly #habits: Habits;
  #gone: Promise<void> | undefined;

  constructor(
    id: number,
    { listener, spawnLimits }: { listener: ExecutorListener; spawnLimits: SpawnLimits },
    clock: Clock,
    habits: Habits,
  ) {
    this.id = id;
    this.spawnLimits = spawnLimits;
    this.listener = listener;
    this.#clock = clock;
    this.#habits = habits;
  }

  get aborted(): number {
    return this.abortedTasks.size;
  }

  get leaving(): boolean {
    return this.tasks.size > 0 && this.abortedTasks.size >= this.tasks.size;
  }

  lend(isolation: Isolation): void {
    this.isolation = isolation;
    this.used = false;
  }

  /** A task is put there. */
  put(task: number): void {
    if (this.ending) this.lost.push(task);
    this.used = true;
    this.tasks.add(task);
  }

  abort(task: number): void {
    this.abortedTasks.add(task);
  }

  /** A task has ended by itself, or has heeded its abort. */
  finish(task: number): void {
    this.tasks.delete(task);
    this.abortedTasks.delete(task);
  }

  /** It looks for what its job has left, and finds nothing. */
  settle(): void {
    this.settling = true;
    const settled = (): void => {
      this.settling = false;
      this.listener.fit('clean', '');
    };
    if (this.#habits.settles === 0) settled();
    else this.#clock.after(this.#habits.settles, settled);
  }

  kill(why: string): Promise<void> {
    return this.#end(why, true);
  }

  /** It ends by itself. */
  die(why: string = 'it exited'): Promise<void> {
    return this.#end(why, false);
  }

  run(): void {}
  start(): void {}
  credit(): void {}
  answer(): void {}
  noted(): void {}
  pause(): void {}
  resume(): void {}

  usage(): Usage {
    const cpu = this.#habits.computes ? this.#clock.now() / 1_000 : 0.1;
    return { cpu, memory: 0, files: 0, processes: 0 };
  }

  #end(why: string, killed: boolean): Promise<void> {
    return (this.#gone ??= new Promise((resolve) => {
      this.ending = true;
      this.listener.ending(why, killed);
      this.#clock.after(this.#habits.dies, () => {
        this.lost.push(...this.tasks);
        this.tasks.clear();
        this.abortedTasks.clear();
        this.listener.gone(why);
        resolve();
      });
    }));
  }
}

function entryOf(name: string): JobEntry {
  return { name, stream: false, isolation: 'exclusive', lane: 'default' };
}

class FakeLauncher implements ExecutorSource<FakeExecutor> {
  readonly executors: FakeExecutor[] = [];
  readonly #clock: Clock;
  readonly #habits: Habits;
  /** Those of the executor that was followed last. */
  #jobs: readonly string[] = [];

  constructor(clock: Clock, habits: Habits) {
    this.#clock = clock;
    this.#habits = habits;
  }

  async launch(listener: ExecutorListener, spawnLimits: SpawnLimits): Promise<FakeExecutor> {
    const { launches } = this.#habits;
    await this.#pause(Math.abs(launches));
    if (launches < 0) throw new Error('spawn EAGAIN');
    const executor = new FakeExecutor(this.executors.length + 1, { listener, spawnLimits }, this.#clock, this.#habits);
    this.executors.push(executor);
    return executor;
  }

  async load(executor: FakeExecutor, anew: boolean): Promise<void> {
    await this.#pause(this.#habits.watched);
    const { loads } = this.#habits;
    const jobs = anew ? this.#habits.jobs : this.#jobs;
    executor.jobs = jobs;
    this.#clock.after(Math.abs(loads), () => {
      if (executor.ending) return;
      if (loads >= 0) return executor.listener.loaded(jobs.map(entryOf));
      executor.listener.broken('it throws', '');
      void executor.die('it exited with code 1');
    });
  }

  follow({ jobs }: FakeExecutor): void {
    this.#jobs = jobs;
  }

  hasDescendants({ company }: FakeExecutor): boolean {
    return company;
  }

  async clear(): Promise<void> {}
  async close(): Promise<void> {}

  #pause(ms: number): Promise<void> {
    return ms === Infinity ? new Promise(() => undefined) : new Promise((resolve) => this.#clock.after(ms, resolve));
  }
}

/** A pool on virtual time whose executors are no processes. */
export class PoolBench {
  readonly clock: VirtualClock = virtualClock(1_000);
  readonly habits: Habits = { launches: 10, watched: 1, loads: 90, computes: false, jobs: [], settles: 0, dies: 5 };
  readonly warnings: string[] = [];
  /** Hears of each executor that is given to somebody, before anything else happens. */
  lent: (executor: FakeExecutor) => void = () => undefined;
  readonly pool: Pool<FakeExecutor>;
  readonly #launcher: FakeLauncher;

  constructor(settings: Partial<PoolSettings> = {}) {
    const { clock, habits } = this;
    this.#launcher = new FakeLauncher(clock, habits);
    this.pool = new Pool(
      {
        jobs: 'jobs.mjs',
        node: 'n',
        limits: { executors: 4, shared: 2 },
        spares: 1,
        processors: 2,
        loadTimeout: 30_000,
        clock,
        warn: (line) => void this.warnings.push(line),
        ...settings,
      },
      this.#launcher,
    );
  }

  /** A bench whose pool is open, and has its spares. */
  static async open(settings: Partial<PoolSettings> = {}, idleMs: number = 1_000): Promise<PoolBench> {
    const bench = new PoolBench(settings);
    await bench.during(bench.pool.open());
    await bench.clock.pass(idleMs);
    return bench;
  }

  /** All executors that there have ever been, in order. */
  get all(): readonly FakeExecutor[] {
    return this.#launcher.executors;
  }

  get alive(): FakeExecutor[] {
    return this.all.filter(({ ending }) => !ending);
  }

  async acquire(
    kind: ExecutorRequest['kind'],
    incarnation: string = 'a',
    { getSignal, ...fields }: RequestFields = {},
  ): Promise<FakeExecutor> {
    const request = { kind, incarnation, ...requiredFields[kind], ...fields } as ExecutorRequest;
    const executor = (await this.pool.acquire(request, getSignal)) as FakeExecutor;
    this.lent(executor);
    return executor;
  }

  /** Acquires, lets time pass until it is there, and puts a task into it. */
  async run(
    kind: ExecutorRequest['kind'],
    task: number,
    incarnation?: string,
    fields?: RequestFields,
  ): Promise<FakeExecutor> {
    const executor = await this.during(this.acquire(kind, incarnation, fields));
    executor.put(task);
    return executor;
  }

  /** A task ends, with its executor fit for the next one. */
  finish(executor: FakeExecutor, task: number): void {
    executor.finish(task);
    this.pool.release(executor);
    if (executor.isolation === 'exclusive') executor.settle();
  }

  /** Waits for a promise while time passes, for at most `ms` milliseconds. */
  async during<T>(promise: Promise<T>, ms: number = 60_000): Promise<T> {
    const state = { settled: false };
    const seen = promise.finally(() => (state.settled = true));
    seen.catch(() => undefined);
    await this.clock.settle();
    for (let passed = 0; !state.settled && passed < ms; passed += 10) await this.clock.pass(10);
    if (!state.settled) throw new Error(`It has not settled after ${ms} ms.`);
    return seen;
  }
}
