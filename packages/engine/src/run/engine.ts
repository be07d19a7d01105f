import {
  anInteger,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  pause,
  systemClock,
  wallClock,
  type Clock,
  type Rules,
} from '@muster/base';
import { EventEmitter } from 'node:events';
import { hostname } from 'node:os';
import { EngineError } from '../errors.ts';
import type { RunStatus } from '../plan/execution.ts';
import type { Known, Plan, PlanOptions, StartingPoint } from '../plan/plan.ts';
import { planOf, startingPoints } from '../plan/plan.ts';
import type { Checkpoint, CheckpointOptions } from '../plan/registration.ts';
import { aName, bad, Registrations } from '../plan/registration.ts';
import type { CheckpointOrder, Description } from './checkpoint.ts';
import type { ResourceOptions, RunResult } from './conductor.ts';
import { Conductor } from './conductor.ts';
import type { EngineCluster } from './job-calls.ts';
import type { Level, LogLine } from './lines.ts';
import type { Order, RunView, StepView } from './live-run.ts';
import { runsKind } from './owner-client.ts';
import { Ownership } from './ownership.ts';
import type { RunOptions } from './run.ts';
import { listKey, Run } from './run.ts';
import type { ListedRun } from './run-state.ts';

export interface EngineOptions extends RunOptions {
  /** Words with which `muster runs resume` continues the run. Default: none. */
  readonly command?: readonly string[] | undefined;
}

export interface ExecuteOptions extends PlanOptions {
  /** Run the checkpoints with `ctx.isDryRun`, and keep nothing of what they do to the document. Default: false. */
  readonly dryRun?: boolean | undefined;
  /** Start nothing more after a failure. Otherwise, all checkpoints run that do not wait for a failed one. Default: true. */
  readonly stopOnError?: boolean | undefined;
  /** Checkpoints that run at the same time. Default 8. */
  readonly concurrency?: number | undefined;
  /** Take the run from a process that still has it. Default: false. */
  readonly takeOver?: boolean | undefined;
}

const rules: Rules<ExecuteOptions> = {
  from: aText,
  pauseBefore: aText,
  backTo: aText,
  dryRun: aSwitch,
  stopOnError: aSwitch,
  concurrency: anInteger(1),
  takeOver: aSwitch,
};

interface RunEvents {
  /** Percent of the whole run; never goes back. */
  progress: [number];
  step: [StepView];
  line: [LogLine];
}

/** Milliseconds that a run waits for the list of runs at its end. */
const listMs = 2_000;

/** One execution of a run. */
export class RunHandle extends EventEmitter<RunEvents> {
  /**
   * How it ended. Failed checkpoints are no error of it.
   * @throws EngineError `busy`, `taken_over`, `bad_options`; ClusterError
   */
  readonly done: Promise<RunResult>;
  readonly #order: (order: Order) => void;
  #percent: number = 0;
  readonly #steps: Map<string, StepView> = new Map();

  constructor(start: (handle: RunHandle) => Promise<RunResult>, order: (order: Order) => void) {
    super();
    this.#order = order;
    this.done = start(this);
  }

  /** 0 to 100; never goes back. */
  get percent(): number {
    return this.#percent;
  }

  /** All checkpoints as they are now. */
  get view(): RunView {
    return { percent: this.#percent, steps: [...this.#steps.values()] };
  }

  /** Kills what runs, and resolves when it has ended. Nothing of what it did to the document is kept. */
  async cancel(): Promise<RunResult> {
    this.#order({ is: 'cancel' });
    return this.done;
  }

  /** Starts nothing more, and resolves when everything that runs has completed. */
  async pause(): Promise<RunResult> {
    this.#order({ is: 'pause' });
    return this.done;
  }

  /** Sets the level of the lines that are kept, of one checkpoint or of all. Default `info`. */
  level(level: Level, checkpoint?: string): void {
    this.#order({ is: 'level', checkpoint, level });
  }

  /** For the engine: a checkpoint has changed. */
  tell(step: StepView, percent: number): void {
    this.#steps.set(step.name, step);
    this.emit('step', step);
    if (percent === this.#percent) return;
    this.#percent = percent;
    this.emit('progress', percent);
  }
}

/**
 * A run of checkpoints over a document. Stop it, look at it, and continue where it was, in this process or another one.
 * @example
 * const engine = new Engine(cluster, { run: 'release-42' });
 * engine.register('build', { args: { version: 42 } });
 * engine.register('publish');
 * const { status } = await engine.execute().done;
 */
export class Engine extends Run {
  readonly #cluster: EngineCluster;
  readonly #clock: Clock;
  readonly #command: readonly string[] | undefined;
  readonly #registrations: Registrations = new Registrations();
  readonly #resources: Map<string, ResourceOptions> = new Map();
  /** Names of completed checkpoints, as far as this process knows. */
  #completed: ReadonlySet<string> = new Set();
  #isRunning: boolean = false;

  constructor(cluster: EngineCluster, options: EngineOptions) {
    super(cluster, options);
    this.#cluster = cluster;
    this.#clock = options.clock ?? systemClock;
    this.#command = options.command;
  }

  /**
   * Adds a checkpoint: an export of the jobs module that `checkpoint()` has made.
   * @example
   * engine.register('install', { args: { machine: 'a' }, writes: ['/machines/a'], retry: 2 });
   * @throws EngineError `bad_options`
   */
  register(name: string, options: CheckpointOptions = {}): this {
    this.#idle();
    for (const resource of options.resources ?? [])
      if (!this.#resources.has(resource)) throw bad(`"${name}" names the resource "${resource}", which is not there`);
    this.#registrations.add(name, options, (other) => this.#completed.has(other));
    return this;
  }

  /**
   * Adds something outside of the document that goes back with it. Checkpoints that change it name it in `resources`.
   * @example
   * engine.resource('site', { snapshot: 'keepFolder', restore: 'restoreFolder', args: { folder } });
   * @throws EngineError `bad_options`
   */
  resource(name: string, options: ResourceOptions): this {
    this.#idle();
    if (!aName.holds(name)) throw bad(`the name of a resource must be ${aName.is}`);
    this.#resources.set(name, options);
    return this;
  }

  /**
   * What `execute` would do, and why.
   * @example
   * console.log(String(await engine.plan({ from: 'install' })));
   * @throws EngineError `bad_options`
   */
  async plan(options: PlanOptions = {}): Promise<Plan> {
    return planOf(await this.#known(), options);
  }

  /** Each checkpoint, and whether the run can start there. */
  async resumable(): Promise<StartingPoint[]> {
    return startingPoints(await this.#known());
  }

  /**
   * Runs what is not completed.
   * @example
   * const handle = engine.execute({ pauseBefore: 'publish' });
   * handle.on('progress', (percent) => console.log(percent));
   * const { status, failed } = await handle.done;
   * @throws EngineError `bad_options` for wrong options, `busy` if this engine executes the run already
   */
  execute(options: ExecuteOptions = {}): RunHandle {
    checkOptions(options, rules, { of: 'execute' });
    this.#idle();
    this.#isRunning = true;
    const early: Order[] = [];
    let order = (one: Order): void => void early.push(one);
    const start = async (handle: RunHandle): Promise<RunResult> => {
      try {
        return await this.#execute(options, handle, early, (next) => (order = next));
      } finally {
        this.#isRunning = false;
      }
    };
    return new RunHandle(start, (one) => order(one));
  }

  async #execute(
    options: ExecuteOptions,
    handle: RunHandle,
    early: readonly Order[],
    listen: (order: (order: Order) => void) => void,
  ): Promise<RunResult> {
    const { dryRun = false, stopOnError = true, concurrency = 8, takeOver = false } = options;
    let conductor: Conductor | undefined;
    // oxlint-disable-next-line no-restricted-globals -- people want to know which process has the run
    const by = `${process.pid}@${hostname()}`;
    const { owner, taken } = await Ownership.take({
      ...{ cluster: this.#cluster, run: this.run, clock: this.#clock, by, isForced: takeOver },
      onOrder: (order) => conductor?.order(order),
      onLoss: (error) => conductor?.abandon(error),
    });
    try {
      const known = await this.#known(taken.completed);
      const plan = planOf(known, options);
      conductor = new Conductor({
        ...{ run: this.run, cluster: this.#cluster, clock: this.#clock, owner, taken, plan, codeOf: known.codeOf },
        ...{ stopOnError, concurrency, isDryRun: dryRun, resources: this.#resources },
        checkpoints: new Map(known.checkpoints.map((checkpoint) => [checkpoint.name, checkpoint])),
        onStep: (step, percent) => handle.tell(step, percent),
        onLines: (lines) => {
          for (const line of lines) handle.emit('line', line);
        },
      });
      for (const order of early) conductor.order(order);
      listen((order) => conductor?.order(order));
      void this.#list('running', by);
      const result = await conductor.run();
      await this.#list(result.status, by);
      return result;
    } finally {
      this.#completed = new Set((await this.overview().catch(() => undefined))?.completed.map(({ name }) => name));
      await owner.close();
    }
  }

  /** The list of runs may be on a node that is away, and no run waits for that. */
  async #list(status: RunStatus, by: string): Promise<void> {
    const command = this.#command && { command: this.#command };
    const run: ListedRun = { name: this.run, status, by, time: wallClock(), ...command };
    const list = this.#cluster.actor(runsKind, listKey);
    const patience = pause(listMs, { clock: this.#clock });
    await Promise.race([list.call('list', run, { timeout: Infinity }).catch(() => undefined), patience]);
  }

  /** @throws EngineError `bad_options` with what is wrong with the arguments of a checkpoint; then nothing runs */
  async #known(completed?: Known['completed']): Promise<Known> {
    const checkpoints = this.#registrations.checkpoints();
    const done = completed ?? (await this.overview()).completed;
    this.#completed = new Set(done.map(({ name }) => name));
    const codes = await this.#describe(checkpoints);
    return { checkpoints, completed: done, codeOf: (job) => codes.get(job) ?? '' };
  }

  async #describe(checkpoints: readonly Checkpoint[]): Promise<ReadonlyMap<string, string>> {
    const byJob = new Map<string, Checkpoint[]>();
    for (const checkpoint of checkpoints) byJob.set(checkpoint.job, [...(byJob.get(checkpoint.job) ?? []), checkpoint]);
    const found = await Promise.all(
      [...byJob].map(async ([job, users]) => {
        const { code, problems } = await this.#description(job, users);
        for (const [at, problem] of problems.entries())
          if (problem !== undefined) throw bad(`the arguments of "${users[at]?.name}": ${problem}`);
        return [job, code] as const;
      }),
    );
    return new Map(found);
  }

  /** Asks about fewer checkpoints at a time if their arguments are too large together. */
  async #description(job: string, users: readonly Checkpoint[]): Promise<Description> {
    const order: CheckpointOrder = { do: 'describe', args: users.map(({ args }) => args) };
    try {
      return (await this.#cluster.call(job, order, { timeout: Infinity })) as Description;
    } catch (error) {
      if (users.length === 1 || !(error instanceof ClusterError && error.code === 'not_serializable')) throw error;
      const half = users.length >> 1;
      const first = await this.#description(job, users.slice(0, half));
      const second = await this.#description(job, users.slice(half));
      return { ...first, problems: [...first.problems, ...second.problems] };
    }
  }

  #idle(): void {
    if (this.#isRunning) throw new EngineError('busy', { detail: 'this engine executes the run now' });
  }
}
