// The executors of a simulated node. They wrap `ScriptedExecutors` to model separate processes, and report each event
// of a job to a `JobWitness` before the agent sees it.
import type { Executor, ExecutorEvents, Executors, Isolation, JobEntry, Task, Totals, Usage } from '@muster/worker';
import { ClusterError } from '@muster/rexi';
import type { ScriptedExecutor, ScriptedExecutorsOptions } from '../scripted/scripted-executors.ts';
import { ScriptedExecutors } from '../scripted/scripted-executors.ts';
import type { SimProcess } from '../simulation/sim-process.ts';

/** Whether this is the name of an actor (`tally/a`), not the reference of a job. */
export function isActor(ref: string): boolean {
  return ref.includes('/');
}

/** Observes jobs in their executors, independently of what their agent knows. */
export interface JobWitness {
  begun(task: Task): void;
  started(ref: string, window: Totals): void;
  widened(ref: string, window: Totals): void;
  credited(ref: string, acked: Totals): void;
  /** The job has a row but no credit for it. */
  parked(ref: string): void;
  rows(ref: string, count: number, bytes: number): void;
  /** The job got an error of work that the job `by` had started. */
  blamed?(ref: string, by: string): void;
  /** No executor was free. `idle`: the idle actors. `asked`: how many of them were asked to end. */
  full?(idle: readonly string[], asked: number): void;
  /** The job has ended. `cause`: why its executor has ended. `executor`: the id of an executor that died by itself. */
  over(task: Task, how: string, executor?: number, cause?: string): void;
}

export interface SimExecutorsOptions extends ScriptedExecutorsOptions {
  readonly agent: SimProcess;
  readonly witness: JobWitness;
}

/**
 * Simulated executors that are separate from the process of their agent. They survive its death. Their messages wait while it is
 * stopped.
 */
export class SimExecutors implements Executors {
  readonly all: ScriptedExecutors;
  readonly #options: SimExecutorsOptions;
  readonly #handles: Map<ScriptedExecutor, SimExecutorHandle> = new Map();
  /** The jobs of the latest reload. */
  #jobs: ReadonlyMap<string, JobEntry>;

  constructor(options: SimExecutorsOptions) {
    this.#options = options;
    this.all = new ScriptedExecutors(options);
    this.#jobs = this.all.jobs;
  }

  get jobs(): ReadonlyMap<string, JobEntry> {
    return this.#jobs;
  }

  /** Reloads the jobs. Adds this job if it was missing, or removes it. Returns whether it exists afterwards. */
  reloadWithout(job: string): boolean {
    const had = this.#jobs.has(job);
    this.#jobs = had ? new Map([...this.all.jobs].filter(([name]) => name !== job)) : this.all.jobs;
    return !had;
  }

  async acquire(...wanted: Parameters<Executors['acquire']>): Promise<Executor> {
    const executor = (await this.#acquire(...wanted)) as ScriptedExecutor;
    await new Promise<void>((resolve) => this.#options.agent.enter('sockets', resolve));
    const known = this.#handles.get(executor);
    if (known !== undefined) return known;
    const handle = new SimExecutorHandle(executor, this.#options);
    this.#handles.set(executor, handle);
    return handle;
  }

  async #acquire(...wanted: Parameters<Executors['acquire']>): Promise<Executor> {
    try {
      return await this.all.acquire(...wanted);
    } catch (error) {
      const { agent, witness } = this.#options;
      if (!agent.isDead && error instanceof ClusterError && error.code === 'overloaded')
        witness.full?.(
          [...this.#handles.values()].flatMap((handle) => handle.idleActor ?? []),
          this.all.waiting,
        );
      throw error;
    }
  }

  offer(executor: Executor, give: () => void): () => void {
    return this.all.offer((executor as SimExecutorHandle).inner, give);
  }

  release(executor: Executor): void {
    this.all.release((executor as SimExecutorHandle).inner);
  }

  retire(incarnation: string): void {
    this.all.retire(incarnation);
  }

  /** Kills an executor as if it had crashed. Returns false if there is none. */
  crash(which: number): boolean {
    const { executors } = this.all;
    if (executors.length === 0) return false;
    void executors[which % executors.length]?.kill('it crashed');
    return true;
  }

  /** Kills all executors, like the reaper after the death of their agent. */
  reap(): void {
    // This includes executors that were retired before their job started, because their processes still exist.
    for (const executor of new Set([...this.all.executors, ...this.#handles.keys()])) void executor.kill('reaped');
  }

  close(): Promise<void> {
    return this.all.close();
  }
}

/** An executor, as its agent sees it. */
class SimExecutorHandle implements Executor {
  readonly inner: ScriptedExecutor;
  readonly #agent: SimProcess;
  readonly #witness: JobWitness;
  readonly #refs: Map<number, string> = new Map();
  readonly #started: Set<number> = new Set();
  /** Actors that end for another reason than to make room, such as a move to another node. */
  readonly #leaving: Set<string> = new Set();

  constructor(inner: ScriptedExecutor, { agent, witness }: SimExecutorsOptions) {
    this.inner = inner;
    this.#agent = agent;
    this.#witness = witness;
  }

  get id(): number {
    return this.inner.id;
  }

  get pid(): undefined {
    return undefined;
  }

  /** The actor in this executor, if it is idle. */
  get idleActor(): string | undefined {
    const [actor, message] = this.#refs.values();
    return message === undefined && actor !== undefined && isActor(actor) && !this.#leaving.has(actor)
      ? actor
      : undefined;
  }

  get isolation(): Isolation {
    return this.inner.isolation;
  }

  get ending(): boolean {
    return this.inner.ending;
  }

  run(task: Task, events: ExecutorEvents): void {
    if (this.#agent.isDead) return;
    this.#refs.set(task.id, task.ref);
    this.#witness.begun(task);
    this.inner.run(task, this.#through(task, events));
  }

  start(task: number, window: Totals): void {
    this.#tell(task, (ref) => {
      if (this.#started.has(task)) this.#witness.widened(ref, window);
      else this.#witness.started(ref, window);
      this.#started.add(task);
      this.inner.start(task, window);
    });
  }

  credit(task: number, acked: Totals): void {
    this.#tell(task, (ref) => {
      this.#witness.credited(ref, acked);
      this.inner.credit(task, acked);
    });
  }

  abort(task: number, reason: string): void {
    this.#tell(task, (ref) => {
      if (isActor(ref) && reason !== 'idle') this.#leaving.add(ref);
      this.inner.abort(task, reason);
    });
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    if (!this.#agent.isDead) this.inner.answer(request, ok, payload);
  }

  noted(task: number, taken: boolean): void {
    this.#tell(task, () => this.inner.noted(task, taken));
  }

  pause(): void {
    if (!this.#agent.isDead) this.inner.pause();
  }

  resume(): void {
    if (!this.#agent.isDead) this.inner.resume();
  }

  usage(): Usage | undefined {
    return this.#agent.isDead ? undefined : this.inner.usage();
  }

  async kill(why: string): Promise<void> {
    if (this.#agent.isDead) return new Promise(() => undefined);
    await this.inner.kill(why);
    await new Promise<void>((resolve) => this.#agent.enter('sockets', resolve));
  }

  #tell(task: number, say: (ref: string) => void): void {
    const ref = this.#refs.get(task);
    if (!this.#agent.isDead && ref !== undefined) say(ref);
  }

  /** Reports events of the job to the witness first, and to the agent when it can read them. */
  #through(task: Task, events: ExecutorEvents): ExecutorEvents {
    const { ref, id } = task;
    const witness = this.#witness;
    const over = (how: string, executor?: number, cause?: string): void => {
      this.#refs.delete(id);
      this.#started.delete(id);
      witness.over(task, how, executor, cause);
    };
    const executor = this.id;
    const tell = (run: () => void): void => this.#agent.enter('sockets', run);
    return {
      taken: (task) => tell(() => events.taken(task)),
      rows(task, count, batch) {
        witness.rows(ref, count, batch.length);
        tell(() => events.rows(task, count, batch));
      },
      parked(task, seen) {
        witness.parked(ref);
        tell(() => events.parked(task, seen));
      },
      reply(task, value, keys) {
        over('reply');
        tell(() => events.reply(task, value, keys));
      },
      last(task, value, keys) {
        over('last');
        tell(() => events.last(task, value, keys));
      },
      rowKeys: (task, keys) => tell(() => events.rowKeys(task, keys)),
      aborting: (task) => tell(() => events.aborting?.(task)),
      printed: (task, lines) => tell(() => events.printed(task, lines)),
      failed(task, failure) {
        const [, by] = /^left by (.+)$/.exec(failure.message) ?? [];
        if (by !== undefined) witness.blamed?.(ref, by);
        over(`failed ${failure.code}`);
        tell(() => events.failed(task, failure));
      },
      stopped(task) {
        over('stopped');
        tell(() => events.stopped(task));
      },
      notice: (task, notice) => tell(() => events.notice(task, notice)),
      request: (task, request, operation, payload) => tell(() => events.request(task, request, operation, payload)),
      exited(cause, fault) {
        over('exited', fault === 'died' ? executor : undefined, cause);
        tell(() => events.exited(cause, fault));
      },
    };
  }
}
