// Decides when to kill the executor of a job that was asked to end, and detects blocked executors.

import type { Clock } from '@muster/rexi';
import type { Executor, Usage } from '../../contract/executor.ts';
import { flushTime } from '../../contract/flush-time.ts';
import type { Job } from './job.ts';
import type { JobsContext } from './context.ts';

/**
 * How long a job may ignore the request to end while the other jobs in its executor make no progress, in ms. It reports
 * nothing any more, and no new jobs start there.
 */
export const lingerTime = 5_000;

/** How long the executor of a slow client's job may be blocked, in ms. Its neighbours may be functions that are written to compute. */
export const slowClientBlockTime = 60_000;

/**
 * An executor without an answer is blocked if it computes for this part of a grace period without a step of a job. Processor time
 * counts, so that a short step does not look long on a busy machine.
 */
const busyPart = 0.8;

/** Jobs that are asked to end within so many ms share a measurement. One for each would cost more than a short stream. */
const sharedMs = 10;

/** Number of grace periods for an executor that sleeps without an answer, as in a synchronous call. */
const maxGraces = 4;

/**
 * On a busy machine, `lingerTime` is extended until the executor has spent this many ms not waiting for a processor.
 */
const minOwnTime = 2_000;

export const blockedLoop = 'blocked event loop';
/** The cause of a kill after `lingerTime`. */
export const lingered = 'patience';

/** How a job must end. */
export interface StopOptions {
  /** Time between the request to end and the kill, in ms. */
  readonly grace: number;
  /** The reason for the job. */
  readonly reason: string;
  /**
   * Whether the job must end even if its neighbours lose their executor, because its end must be confirmed or it has
   * exceeded a limit.
   */
  readonly surely: boolean;
  /** How long a blocked executor with other jobs is spared, in ms. Default: 0. */
  readonly blockTime?: number;
}

/**
 * Decides for `Termination` when the executor of a job that was asked to end is killed.
 * A job without neighbours is killed after its grace period. A job with neighbours may
 * just be waiting. It does no harm while the executor's event loop runs, so it stays until the other jobs have ended,
 * or the executor has reported no progress for `lingerTime`. `BusyHeartbeat` says what counts as progress.
 */
export class KillPolicy {
  readonly #jobs: JobsContext;
  /** Jobs that have exceeded their grace period. */
  readonly #lingering: Map<Executor, Set<Job>> = new Map();
  /** Jobs that must end even if their neighbours do. */
  readonly #mustEnd: WeakSet<Job> = new WeakSet();
  /** See `StopOptions.blockTime`. */
  readonly #blockTimes: WeakMap<Job, number> = new WeakMap();
  readonly #baselines: WeakMap<Executor, { readonly at: number; readonly cpu: number | undefined }> = new WeakMap();

  constructor(jobs: JobsContext) {
    this.#jobs = jobs;
  }

  /** Asks the job in `executor` to end. `hasBegun`: whether its code may have run. */
  ask(job: Job, executor: Executor, { grace, reason, surely, blockTime = 0 }: StopOptions, hasBegun: boolean): void {
    const { clock, constants, table } = this.#jobs;
    const { killGrace } = constants;
    const asked = clock.now();
    const isBlocked = blockWatch(executor, killGrace, this.#baselineOf(executor));
    let { steps } = executor;
    if (surely) this.#mustEnd.add(job);
    this.#blockTimes.set(job, blockTime);
    const check = (): void => {
      if (!table.hasNeighbours(job)) return this.#kill(job, 'grace');
      // Without a step it may yet turn out to be blocked, however long a busy machine takes to show that.
      const mayLinger = clock.now() - asked >= lingerTime && executor.steps !== steps;
      ({ steps } = executor);
      // A job that has not started cannot ignore an abort, so its busy executor is not killed for it.
      if (!hasBegun) job.wait = clock.after(killGrace, check);
      else if (this.#mustEnd.has(job)) this.#kill(job, 'grace');
      else if (job.isAborting) this.#linger(job, executor, Math.max(asked + lingerTime, clock.now()));
      else if (isBlocked() && !this.#mayBlock(job, executor, clock.now() - asked)) this.#kill(job, blockedLoop);
      else if (mayLinger) this.#linger(job, executor, clock.now() + lingerTime);
      else job.wait = clock.after(killGrace, check);
    };
    const ms = grace === 0 ? killGrace : grace;
    job.wait = clock.after(ms, check);
    const isLast = (): boolean =>
      !table.hasNeighbours(job) || (this.#mustEnd.has(job) && job.kind.host?.killsProcess(job, 'grace') === true);
    if (executor.awaitsExit === true) this.#flushBy(asked + ms, flushTime(ms), job, isLast);
    executor.abort(job.task.id, reason);
  }

  /** A long step may be a neighbour's, or end soon. */
  #mayBlock(job: Job, executor: Executor, ms: number): boolean {
    const isInTime = ms < (this.#blockTimes.get(job) ?? 0);
    return isInTime && this.#jobs.table.in(executor).some(({ state }) => state !== 'dying');
  }

  #baselineOf(executor: Executor): number | undefined {
    const now = this.#jobs.clock.now();
    const known = this.#baselines.get(executor);
    if (known !== undefined && now - known.at < sharedMs) return known.cpu;
    const cpu = baseline(executor.usage());
    this.#baselines.set(executor, { at: now, cpu });
    return cpu;
  }

  /** A job that was asked before is ended again, perhaps more strictly. `isCancelled`: by its caller again. */
  askAgain(job: Job, grace: number, surely: boolean, isCancelled: boolean = false): void {
    if (job.hasReturned) return;
    if (!isCancelled) this.#blockTimes.delete(job);
    // A hosted job must still have its time, since others use its process.
    if (grace === 0 && job.kind.host !== undefined) return this.askAgain(job, this.#jobs.constants.killGrace, true);
    if (grace === 0) return killExecutor(job, 'kill');
    if (!surely || this.#mustEnd.has(job)) return;
    this.#mustEnd.add(job);
    if (job.executor === undefined || this.#lingering.get(job.executor)?.has(job) !== true) return;
    job.wait?.cancel();
    job.wait = this.#jobs.clock.after(grace, () => this.#kill(job, 'grace'));
  }

  /** The job has left its executor. If only lingering jobs remain there, the executor is killed. */
  over(job: Job): void {
    if (this.#lingering.size === 0) return;
    const { executor } = job;
    const lingering = executor && this.#lingering.get(executor);
    if (executor === undefined || lingering === undefined) return;
    lingering.delete(job);
    if (lingering.size === 0) this.#lingering.delete(executor);
    const [one] = lingering;
    if (one === undefined || this.#jobs.table.hasNeighbours(one)) return;
    if (executor.awaitsExit !== true || [...lingering].some((each) => this.#mustEnd.has(each)))
      return killExecutor(one, 'end beside');
    // Nobody waits for this end, and the hooks could not run while other jobs did.
    const ms = flushTime(this.#jobs.constants.killGrace);
    executor.flush?.(ms);
    for (const each of lingering) {
      each.wait?.cancel();
      each.wait = this.#jobs.clock.after(ms, () => killExecutor(each, 'end beside'));
    }
  }

  /**
   * Has the executor run its exit hooks in the `ms` before `until`. Hooks may close what other jobs need, so unless the
   * process ends then, only the spans are exported.
   */
  #flushBy(until: number, ms: number, job: Job, isLast: () => boolean): void {
    const { clock } = this.#jobs;
    clock.after(Math.max(0, until - ms - clock.now()), () => {
      if (!job.isOver) job.executor?.flush?.(isLast() ? ms : undefined);
    });
  }

  #kill(job: Job, why: string): void {
    if (job.kind.host === undefined) killExecutor(job, why);
    else job.kind.host.kill(job, why);
  }

  #linger(job: Job, executor: Executor, until: number): void {
    const { clock, constants, executors } = this.#jobs;
    const { host } = job.kind;
    if (host !== undefined && executor.awaitsExit === true)
      this.#flushBy(until, flushTime(constants.killGrace), job, () => host.killsProcess(job, lingered));
    const { progress } = executor;
    const lingering = this.#lingering.get(executor) ?? new Set();
    this.#lingering.set(executor, lingering.add(job));
    const isHeldUp = queueWatch(executor, clock);
    const began = clock.now();
    const mayWaitAgain = (): boolean => isHeldUp() || this.#mayBlock(job, executor, clock.now() - began + lingerTime);
    const check = (): void => {
      // A hosted job holds up those behind it, and an inline job has no process to end with.
      if (host !== undefined || executor.isolation === 'inline') return this.#kill(job, lingered);
      if (executor.progress !== progress) {
        executors.replace?.(executor, `the job "${job.entry.name}" was cancelled, but does not end`);
        this.#linger(job, executor, clock.now() + lingerTime);
      } else if (mayWaitAgain()) job.wait = clock.after(lingerTime, check);
      else this.#kill(job, lingered);
    };
    job.wait = clock.after(until - clock.now(), check);
  }
}

export function killExecutor(job: Job, why: string): void {
  job.wait?.cancel();
  void job.executor?.kill(`${why} of ${job.task.ref}`, job.task.id);
}

/** An older measurement, in ms, says little about the time since the last step. */
const maxAge = 500;

/** Other threads, such as those of a database driver, do not hold up the event loop. */
const cpuOf = (usage: Usage): number => usage.mainCpu ?? usage.cpu;

/** Processor time so far. NaN: the system measures with a delay, and has no recent result. */
function baseline(usage: Usage | undefined): number | undefined {
  return (usage?.age ?? 0) > maxAge ? Number.NaN : usage && cpuOf(usage);
}

/** Returns a function that is called after each grace period, and says whether the executor is blocked. */
export function blockWatch(
  executor: Executor,
  killGrace: number,
  cpu: number | undefined = baseline(executor.usage()),
): () => boolean {
  const busySeconds = (busyPart * killGrace) / 1_000;
  let last = { steps: executor.steps, cpu, graces: 0 };
  return () => {
    const usage = executor.usage();
    if (executor.steps !== last.steps) {
      last = { steps: executor.steps, cpu: baseline(usage), graces: 0 };
      return false;
    }
    if (Number.isNaN(last.cpu)) last.cpu = baseline(usage);
    if (usage === undefined || last.cpu === undefined || cpuOf(usage) - last.cpu >= busySeconds) return true;
    // Only consecutive sleeps count: a computing executor also sleeps at times, while other threads collect garbage.
    last.graces = usage.isRunnable === true ? 0 : last.graces + 1;
    return last.graces >= maxGraces;
  };
}

/** Returns a function that says whether the executor has done little since this call but wait for a processor. */
function queueWatch(executor: Executor, clock: Clock): () => boolean {
  const ownMs = (): number => clock.now() - 1_000 * (executor.usage()?.waited ?? Number.NaN);
  const start = ownMs();
  return () => ownMs() - start < minOwnTime;
}
