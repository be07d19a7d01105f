// Fake executors for the simulation and for tests. They run scripted jobs (`script.ts`) on a given clock, without
// processes.
import type { Clock } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { blaming } from '@muster/worker';
import type {
  Executor,
  ExecutorEvents,
  ExecutorRequest,
  Executors,
  Fault,
  Isolation,
  JobEntry,
  Task,
  Totals,
  Usage,
} from '@muster/worker';
import type { Script, StoreAnswer } from './script.ts';
import type { ScriptedRunOptions } from './scripted-run.ts';
import { ScriptedRun } from './scripted-run.ts';

export interface ScriptedExecutorsOptions {
  readonly clock: Clock;
  readonly scripts: Readonly<Record<string, Script>>;
  /** Maximum number of executors, then `overloaded`. Default: 64. */
  readonly most?: number;
  /** Start time of an executor in ms. Default: 0. */
  readonly starts?: number;
  /** Jobs that block their executor's event loop after an abort. Default: none. */
  readonly blocking?: readonly string[];
  /** Delay in ms until a killed executor has ended. Default: the next `clock.soon`. */
  readonly dies?: number;
}

/**
 * Executors without processes: jobs are scripts, time is the clock's, and all tasks are recorded. There is one shared
 * executor per incarnation. Each exclusive one runs one task and then ends.
 */
export class ScriptedExecutors implements Executors {
  readonly jobs: ReadonlyMap<string, JobEntry>;
  readonly options: ScriptedExecutorsOptions;
  /** All tasks in order. */
  readonly started: Task[] = [];
  readonly retired: string[] = [];
  readonly #alive: Set<ScriptedExecutor> = new Set();
  /** Idle users of executors, which give them up when they are asked. */
  readonly #offers: Map<Executor, () => void> = new Map();
  /** Jobs that wait for an executor that was asked for, or that will end. */
  readonly #waiters: Set<() => void> = new Set();
  /** The executors of streams that are being read, and so will end. */
  readonly #read: WeakSet<Executor> = new WeakSet();
  #ids = 0;

  constructor(options: ScriptedExecutorsOptions) {
    this.options = options;
    this.jobs = new Map(Object.entries(options.scripts).map(([name, script]) => [name, entryOf(name, script)]));
  }

  /** The running executors. */
  get executors(): readonly ScriptedExecutor[] {
    return [...this.#alive];
  }

  /** The references of all jobs in executors, whether reported or not. */
  get running(): string[] {
    return this.executors.flatMap((executor) => executor.refs);
  }

  get processes(): NonNullable<Executors['processes']> {
    const all = this.executors.map((executor) => {
      const jobs = executor.jobCount;
      return { executor, jobs, state: jobs > 0 ? ('busy' as const) : ('idle' as const), since: 0 };
    });
    return { all, most: this.options.most ?? 64 };
  }

  /** Number of jobs that wait for an idle user to give up its executor. */
  get waiting(): number {
    return this.#waiters.size;
  }

  acquire(request: ExecutorRequest, getSignal?: () => AbortSignal): Promise<Executor> {
    const { incarnation } = request;
    const isolation = isolationOf(request);
    const known = this.executors.find(
      (one) => one.isolation === 'shared' && one.incarnation === incarnation && !one.ending,
    );
    if (isolation === 'shared' && known !== undefined) return Promise.resolve(known);
    if (this.#alive.size >= (this.options.most ?? 64)) {
      const [offer] = this.#offers;
      if (offer === undefined && this.executors.some((one) => this.#read.has(one)))
        return this.#whenFree(getSignal?.()).then(() => this.acquire(request, getSignal));
      if (offer === undefined)
        return Promise.reject(new ClusterError('overloaded', `All ${this.#alive.size} executors are in use.`));
      const [executor, give] = offer;
      this.#offers.delete(executor);
      const isFree = this.#whenFree(getSignal?.());
      give();
      return isFree.then(() => this.acquire(request, getSignal));
    }
    const executor = new ScriptedExecutor((this.#ids += 1), isolation, incarnation, this);
    this.#alive.add(executor);
    if (request.kind === 'generator' && request.isRead) this.#read.add(executor);
    const { starts, clock } = this.options;
    return starts === undefined
      ? Promise.resolve(executor)
      : new Promise((resolve, reject) => {
          const timer = clock.after(starts, () => resolve(executor));
          const signal = getSignal?.();
          signal?.addEventListener('abort', () => {
            timer.cancel();
            this.gone(executor);
            reject(signal.reason as Error);
          });
        });
  }

  release(executor: Executor): void {
    const { isolation, incarnation, refs } = executor as ScriptedExecutor;
    if (isolation === 'exclusive' || (refs.length === 0 && this.retired.includes(incarnation))) this.gone(executor);
  }

  retire(incarnation: string): void {
    this.retired.push(incarnation);
    for (const one of this.executors) if (one.incarnation === incarnation && one.jobCount === 0) this.gone(one);
  }

  offer(executor: Executor, give: () => void): () => void {
    this.#offers.set(executor, give);
    return () => void this.#offers.delete(executor);
  }

  gone(executor: Executor): void {
    this.#offers.delete(executor);
    if (!this.#alive.delete(executor as ScriptedExecutor)) return;
    const [free] = this.#waiters;
    free?.();
  }

  /** Resolves when an executor has ended, for the first that waits. Rejects if the job leaves before. */
  #whenFree(left: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const free = (): void => (this.#waiters.delete(free), resolve());
      this.#waiters.add(free);
      left?.addEventListener('abort', () => (this.#waiters.delete(free), reject(left.reason as Error)));
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.executors.map((executor) => executor.kill('the node closes')));
  }
}

/** An executor without a process. While it is paused, its events wait, like in a socket. */
export class ScriptedExecutor implements Executor {
  readonly id: number;
  readonly pid: undefined = undefined;
  readonly isolation: Isolation;
  readonly incarnation: string;
  /** The received commands as text. */
  readonly heard: string[] = [];
  paused = false;
  /** The reported resource usage, set by tests. */
  used: Usage = { memory: 0, cpu: 0, files: 0, processes: 0 };
  readonly #all: ScriptedExecutors;
  readonly #runs: Map<number, ScriptedRun> = new Map();
  readonly #unread: (() => void)[] = [];
  readonly #questions: Map<number, (answer: StoreAnswer) => void> = new Map();
  #asked = 0;
  #blockedSince: number | undefined;
  #gone: Promise<void> | undefined;

  constructor(id: number, isolation: Isolation, incarnation: string, all: ScriptedExecutors) {
    this.id = id;
    this.isolation = isolation;
    this.incarnation = incarnation;
    this.#all = all;
  }

  get ending(): boolean {
    return this.#gone !== undefined;
  }

  get jobCount(): number {
    return this.#runs.size;
  }

  get refs(): string[] {
    return [...this.#runs.values()].map(({ task }) => task.ref);
  }

  run(task: Task, events: ExecutorEvents): void {
    const { clock, scripts } = this.#all.options;
    const script = scripts[task.job];
    if (script === undefined) throw new Error(`Unknown script "${task.job}".`);
    this.#all.started.push(task);
    this.heard.push(`run ${task.id}`);
    const over = (): void => void this.#runs.delete(task.id);
    const ask: ScriptedRunOptions['ask'] = (operation, payload, answered) => {
      this.#asked += 1;
      this.#questions.set(this.#asked, answered);
      this.#read(events).request(task.id, this.#asked, operation, payload);
    };
    const die = (): void => void this.#end('it died', 'died');
    const leave = (ms: number): void => void clock.after(ms, () => this.#fail(task));
    const recorded = this.#runs.get(task.actor ?? -1)?.recorded;
    this.#runs.set(
      task.id,
      new ScriptedRun({ clock, task, script, events: this.#read(events), recorded, over, die, ask, leave }),
    );
  }

  start(task: number, window: Totals): void {
    this.heard.push(`start ${task} ${window.rows}`);
    this.#runs.get(task)?.start(window);
  }

  credit(task: number, acked: Totals): void {
    this.heard.push(`credit ${task} ${acked.rows}`);
    this.#runs.get(task)?.credit(acked);
  }

  abort(task: number, reason: string): void {
    this.heard.push(`abort ${task} ${reason}`);
    const run = this.#runs.get(task);
    if (run === undefined) return;
    const { clock, blocking = [] } = this.#all.options;
    run.abort();
    if (blocking.includes(run.task.job)) this.#blockedSince ??= clock.now();
    else if (this.#blockedSince === undefined) clock.soon(() => this.#runs.has(task) && run.events.aborting?.(task));
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    const answered = this.#questions.get(request);
    this.#questions.delete(request);
    answered?.({ ok, payload });
  }

  noted(task: number, taken: boolean): void {
    this.#runs.get(task)?.notices.confirm(taken);
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
    while (!this.paused && this.#unread.length > 0) this.#unread.shift()?.();
  }

  kill(why: string): Promise<void> {
    this.heard.push(`kill ${why}`);
    return this.#end(why, 'killed');
  }

  usage(): Usage | undefined {
    if (this.ending || this.#blockedSince === undefined) return this.ending ? undefined : this.used;
    const computed = (this.#all.options.clock.now() - this.#blockedSince) / 1_000;
    return { ...this.used, cpu: this.used.cpu + computed };
  }

  /** This job causes an uncaught error. */
  #fail(owner: Task): void {
    const running = [...this.#runs.values()].map(({ task }) => task);
    const blame = blaming.of<Task>({
      owner,
      running,
      isShared: () => false,
      isUntracked: () => false,
      hasStrays: false,
    });
    if (blame === 'anybody') void this.#end('an error that nobody caught', 'died');
    if (typeof blame === 'object') this.#runs.get(blame.job.id)?.blame(`left by ${owner.ref}`);
  }

  #end(why: string, fault: Fault): Promise<void> {
    this.#gone ??= new Promise((resolve) => {
      const { clock, dies } = this.#all.options;
      const gone = (): void => (this.#die(why, fault), resolve());
      if (dies === undefined) clock.soon(gone);
      else clock.after(dies, gone);
    });
    return this.#gone;
  }

  #die(why: string, fault: Fault): void {
    const lost = [...this.#runs.values()];
    this.#runs.clear();
    this.#all.gone(this);
    for (const run of lost) run.lost();
    this.resume();
    for (const run of lost) run.events.exited(why, fault);
  }

  /** The same events, delayed while this executor is paused. */
  #read(events: ExecutorEvents): ExecutorEvents {
    return new Proxy(events, {
      get:
        (target, name: keyof ExecutorEvents) =>
        (...said: never[]) => {
          const listener = target[name];
          const tell = (): void => void (listener && Reflect.apply(listener, target, said));
          if (this.paused) this.#unread.push(tell);
          else tell();
        },
    });
  }
}

function entryOf(name: string, script: Script): JobEntry {
  const { stream = false, isolation = stream ? 'shared' : 'exclusive', lane = 'default' } = script;
  const { limits, actor, idempotent, resumable, ranged, writes } = script;
  return { name, stream, isolation, lane, limits, actor, idempotent, resumable, ranged, writes };
}

function isolationOf(request: ExecutorRequest): Isolation {
  if (request.kind === 'function' || request.kind === 'generator') return 'exclusive';
  return request.kind === 'shared' && request.prefersInline === true ? 'inline' : 'shared';
}
