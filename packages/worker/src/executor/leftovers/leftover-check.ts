// Decides whether an executor can be reused after a job, or must be replaced because the job left work running.
// `follow` installs the trackers of this folder (timers, connections, requests, programs, thread pool), which report to
// `ResourceOwners`. `check` gives the verdict after a job that ran alone. `#pollNow` finds leftovers later, and beside
// other jobs. `watchWork` describes what a running job still has open.

import { subscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';
import type { Worker } from 'node:worker_threads';
import type { Clock, Timer } from '@muster/rexi';
import { isLoadingNativeStrings } from '@muster/rexi';
import type { Forks, ProcessView } from '../../reaper/processes.ts';
import { processes } from '../../reaper/processes.ts';
import type { Verdict, Warning } from '../../wire/messages.ts';
import type { Holder } from '../job-contexts.ts';
import { currentHolder, isNoJob, outside, resumeTracking } from '../job-contexts.ts';
import type { TickScheduler } from '../tick-scheduler.ts';
import type { OwnedResource, Follower } from './resource-owners.ts';
import { ResourceOwners, endsByItself, isDue } from './resource-owners.ts';
import { Connections } from './connections.ts';
import { writeLogsAtOnce } from './log-writes.ts';
import { followRequests, mayRequest } from './requests.ts';
import type { Open } from './open-resources.ts';
import { OpenResources } from './open-resources.ts';
import { linesOf, CallSites, withCallSite } from './call-sites.ts';
import { ChildProcesses } from './child-processes.ts';
import type { ProcessState } from './process-state.ts';
import type { Suspects } from './thread-pool.ts';
import { ThreadPool } from './thread-pool.ts';
import { followTimers } from './timers.ts';
import { Watchers } from './watchers.ts';

/** Sockets and files take a moment to close, so the executor is checked again after these delays in ms. */
const retryDelaysMs = [1, 10, 50];

/** The delay in ms while objects are being released, or the executor loads code of its own. */
const releaseMs = 10;

/** The delay in ms while killed programs exit. */
const killedMs = 2;

/** Time between two polls in ms: after a job or while something is suspect, and while only idle connections are left. */
const pollMs = { soon: 100, idle: 1_000 };

/** How long the thread pool is followed after the last sign of a failed job, while other jobs run. In ms. */
const afterFailureMs = 3_000;

/** A program counts as a leftover once this many polls in a row have found it, since it may just be exiting. */
const maxProgramPolls = 3;

/** The most that successful jobs may leave in one executor: timers and requests, open handles, and threads among those. */
const maxAllowed = { resources: 10_000, handles: 256, threads: 32 };

/** For this many ms after a job that may leave nothing, work of unknown origin counts as that job's. */
const suspicionMs = 5_000;

/** Counting resources takes time in proportion to the timers. So one check is skipped per this many timers. */
const timersPerSkip = 64;

const aThread = 'a thread';

const jobsModule: Holder = { title: 'the jobs module', isOver: false, isKept: true };

/** The jobs of the executor. */
export interface Tenants {
  readonly isIdle: boolean;
  /** Whether objects of an ended job are being released, or a dropped value is being closed. */
  readonly isReleasing: boolean;
  /** The only job, if its promises are not tracked. */
  readonly untracked: Holder | undefined;
}

export interface LeftoverOptions {
  readonly clock: Clock;
  readonly tick: TickScheduler;
  /** Whether the executor is still writing to its agent, e.g. a large value. */
  readonly isWriting: () => boolean;
  readonly processState: Pick<ProcessState, 'settle' | 'areChanged' | 'keeping'>;
  /** Undefined: the jobs module is still loading. */
  readonly tenants: () => Tenants | undefined;
  /** Finds all processes that this one has started. */
  readonly descendants: (view: ProcessView) => number[];
  /** User code has started a child that leads a group of its own. */
  readonly detached?: (pid: number, hasEnded: boolean) => void;
  /** A poll has found something, so the executor must be replaced. */
  readonly found: (why: string) => void;
  /** Tells the agent at once that code of an ended job begins or stops to run. Default: nobody is told. */
  readonly stray?: (runs: boolean) => void;
  /** Tells the agent that there may be `losses` now, or none any more. Default: nobody is told. */
  readonly unfinished?: (exists: boolean) => void;
}

/** `hasOpened`: the job opened connections that stay open. */
export type Report = (verdict: Verdict, why: string, hasOpened: boolean) => void;

/**
 * Finds work that goes on after its job, in two ways. While no job runs, `check` counts everything that keeps the process alive, and
 * compares the `ProcessState`. Regular polls check the owner of each resource (`ResourceOwners`): they also work beside other jobs, and tell an idle
 * pool of connections from one that is in use. The leftovers of a job that `mayLeave` are only counted, and become a part of the baseline.
 */
export class LeftoverCheck {
  readonly #options: LeftoverOptions;
  /** Threads of user code, which Node does not report. */
  readonly #workers: Set<Worker> = new Set();
  /** Those of the jobs module and of loaded values, which may start more at any time. */
  readonly #keptWorkers: Set<Worker> = new Set();
  readonly #resources: OpenResources = new OpenResources();
  readonly #owners: ResourceOwners = new ResourceOwners();
  readonly #forks: Forks = processes.forks();
  readonly #watchers: Watchers = new Watchers(this.#owners);
  readonly #childProcesses: ChildProcesses;
  readonly #connections: Connections;
  readonly #follower: Follower;
  /** Undefined: the process also runs other code than jobs. */
  #threadPool: ThreadPool | undefined;
  readonly #callSites: CallSites;
  #failedAt = -Infinity;
  /** Whether any job was allowed to leave something. */
  #anyMayLeave = false;
  /** When the last job ended that was not allowed to leave anything. */
  #suspectedAt = -Infinity;
  /** That job, until a check has found nothing. */
  #suspect: Holder | undefined;
  #skips = 0;
  #hasUnfinished = false;
  /** Why the next check must fail. */
  #spoiledBy: string | undefined;
  /** The holder of work that any job may have caused. */
  readonly #anybody: Holder;
  #poll: { readonly timer: Timer; readonly ms: number } | undefined;
  /** Number of jobs that have ended. */
  #ends = 0;
  /** Whether a shared job has ended since the last check. */
  #isUnchecked = false;
  /** Bytes that had arrived on connections at the last poll, if no job has run since. */
  #received: number | undefined;
  #programPolls = 0;
  #programsSeenAt = -Infinity;
  /** The last job that has started something while its promises were not tracked. */
  #stray: Holder | undefined;

  constructor(options: LeftoverOptions) {
    const { tenants, descendants, detached } = options;
    this.#options = options;
    this.#callSites = new CallSites(options.clock);
    const isTrusted = (): boolean => this.#anyMayLeave && options.clock.now() - this.#suspectedAt > suspicionMs;
    this.#anybody = {
      title: 'a job',
      get isOver() {
        return tenants()?.isIdle === true;
      },
      get mayLeave() {
        return this.isOver && isTrusted();
      },
    };
    this.#follower = {
      holder: () => this.#holder(),
      add: (resource) => this.#owners.add(Object.assign(resource, { callSite: this.#callSites.here() })),
      note: (holder, activity) => {
        if (!isDue(holder) || isLoadingNativeStrings()) return;
        if (holder.hasFailed === true) this.#failedAt = options.clock.now();
        this.#owners.note(holder, { ...activity, callSite: this.#callSites.here() });
        this.#pollAfter(pollMs.soon);
      },
    };
    this.#childProcesses = new ChildProcesses({
      descendants,
      detached,
      started: () => (this.#forks.note(), this.#callSites.here()),
    });
    this.#connections = new Connections(this.#follower, this.#anybody, () => options.clock.now());
    subscribe('worker_threads', (made) => this.#followThread((made as { readonly worker: Worker }).worker));
  }

  /** Follows what user code starts, none of which must have run yet. Only for a process that runs nothing but jobs. */
  follow(ownStreams: readonly object[]): void {
    const follower = this.#follower;
    for (const stream of ownStreams) this.#connections.ignore(stream);
    this.#connections.follow(followRequests(follower));
    this.#threadPool = new ThreadPool(
      follower,
      () => this.#suspects,
      () => this.#options.clock.now(),
    );
    followTimers(
      follower,
      () => this.#connections.hasPool,
      (holder) => this.#beforeTimer(holder),
    );
    this.#childProcesses.follow(follower, () => follower.holder() ?? (isNoJob() ? jobsModule : undefined));
    writeLogsAtOnce();
    syncBuiltinESMExports();
  }

  /** Remembers the open resources of the jobs module. */
  setBaseline(): void {
    this.#forks.settle();
    this.#resources.settle(this.#open());
    this.#options.processState.settle();
  }

  /** Loads a value that stays, with the resources that it opens and the variables that it sets. */
  async keeping<T>(load: () => Promise<T>, holder: Holder): Promise<T> {
    // The handles of its predecessor are counted until the event loop has turned, and would hide its own.
    if (this.#resources.hasClosedValues) await new Promise<void>((go) => void this.#options.clock.after(releaseMs, go));
    const before = this.#open();
    const value = await this.#watchers.during(() => this.#options.processState.keeping(load));
    this.#resources.adopt(before, this.#open(), holder);
    return value;
  }

  /** Whether connections are open that jobs have opened. */
  get hasConnections(): boolean {
    return this.#resources.hasConnections(this.#open());
  }

  /** Whether a running job may wait for a connection that this one has opened. */
  isLent(job: Holder): boolean {
    return this.#connections.isLent(job);
  }

  /** A job has ended. `isChecked`: `check` will be called for it. */
  ended(job: Holder, isChecked: boolean): void {
    if (job.hasFailed === true) this.#failedAt = this.#options.clock.now();
    if (job.mayLeave === true) this.#anyMayLeave = true;
    else [this.#suspect, this.#suspectedAt] = [job, this.#options.clock.now()];
    this.#ends += 1;
    this.#isUnchecked ||= !isChecked;
    this.#received = undefined;
    this.#pollAfter(pollMs.soon);
    if (job.mayLeave === true && this.#owners.has(job, endsByItself)) this.#tellUnfinished(true);
    if (job.isCutOff !== true || !this.#hasLeftHelpers) return;
    this.#spoiledBy = `${job.title} has ended early, and a thread or program that another job left may still work for it`;
    if (!isChecked) this.#options.found(this.#spoiledBy);
  }

  /** The work of successful jobs that the end of the process would drop, with one warning for each job. */
  get losses(): Warning[] {
    const first = new Map<string, OwnedResource>(); // Stacks are slow to read, and the process is about to be killed.
    for (const each of this.#owners.unfinished)
      if (!first.has(each.holder.title) && isLoss(each)) first.set(each.holder.title, each);
    return Array.from(first, ([title, { what, callSite }]) => ({
      type: 'warning',
      text: `${withCallSite(`An executor has ended before ${what} that ${title} left`, callSite)}. Pass such work to ctx.waitUntil, or clear or unref a timer that does not matter. This is logged only once.`,
      once: `lost by ${title}`,
    }));
  }

  /** Says what a running job may be waiting for: work of its `own` (also another job's that ends by itself), something that jobs have `shared`, or `nothing` that is known. */
  awaitedBy(job: Holder): 'own' | 'shared' | 'nothing' {
    const hasOwn = this.#owners.has(job) || this.#childProcesses.runsFor((holder) => holder === job);
    if (hasOwn || this.#owners.hasPending || this.#connections.awaitsAnswer(0, false)) return 'own';
    const hasHelpers = this.#workers.size > 0 || this.#childProcesses.hasKept;
    const isOpen = this.#connections.hasPool || [...this.#open().keys()].join().includes('Req');
    return hasHelpers || isOpen ? 'shared' : 'nothing';
  }

  /** Whether successful jobs have left threads or programs, to which later ones can hand work. */
  get #hasLeftHelpers(): boolean {
    if (!this.#anyMayLeave) return false;
    const hasThread = this.#owners.allowed.some(({ what }) => what === aThread);
    return hasThread || this.#childProcesses.runsFor((holder) => holder?.mayLeave === true);
  }

  #tellUnfinished(exists: boolean): void {
    if (exists !== this.#hasUnfinished) this.#options.unfinished?.((this.#hasUnfinished = exists));
  }

  hasRequests(holder: Holder): boolean {
    return this.#owners.hasRequests(holder);
  }

  /** Clients such as axios begin a request after a few promises, and Node publishes it one tick later. */
  afterRequests(then: () => void): void {
    if (mayRequest()) process.nextTick(() => process.nextTick(then));
    else then();
  }

  hasPrograms(holder: Holder): boolean {
    return this.#childProcesses.hasStarted(holder);
  }

  /** Kills the programs that an ended job has started, and calls `then` when none is found any more. */
  endPrograms(holder: Holder, then: () => void): void {
    const { clock, found } = this.#options;
    try {
      if (this.#childProcesses.kill(holder)) {
        // A library may have kept the program for later jobs, and would now fail them all.
        found(this.#childProcesses.leftBy(holder));
        return void outside(() =>
          clock.after(Math.max(killedMs, processes.viewPauseMs), () => this.endPrograms(holder, then)),
        );
      }
    } catch {
      found('the programs of a job cannot be ended');
    }
    then();
  }

  /**
   * Returns a function that says what the only job has opened or begun from now on, and has not finished. Empty: nothing.
   * `ownThreads` of the job's threads are Muster's.
   */
  watchWork(allowsPools: boolean): (ownThreads?: number) => Promise<string> {
    const [before, holder] = [this.#open(), this.#holder()];
    const began = this.#options.clock.now();
    const hasChildWorked = this.#childProcesses.watchUse();
    const left = (ownThreads: number, since: number, received: number): string => {
      const open = new Map(this.#open()).set('Worker', this.#workers.size - ownThreads);
      if (ownThreads > 0) open.delete('MessagePort');
      const hasRequests = holder !== undefined && this.#owners.hasRequests(holder);
      const hasQuery = this.#connections.hasQuery(began);
      const isAsking = hasQuery || this.#connections.awaitsAnswer(began, hasRequests);
      // A pool hides timers, since it has its own.
      const opened =
        this.#resources.ofJob(before, open, allowsPools) || (this.#owners.hasShortTimer(holder) ? 'a timer' : '');
      if (opened === '' && !isAsking && !hasRequests) return '';
      const isReading = (this.#connections.received ?? 0) > received;
      const isBusy = hasQuery || (hasRequests && (isAsking || isReading)) || this.#connections.askedAt > since;
      const traffic = isBusy ? 'requests in flight' : isAsking || hasRequests ? 'an unfinished request' : '';
      return [opened, traffic].filter(Boolean).join(', ');
    };
    const pause = (ms: number): Promise<void> =>
      new Promise((go) => void outside(() => this.#options.clock.after(ms, go)));
    return async (ownThreads = 0) => {
      const [since, received = 0] = [this.#options.clock.now(), this.#connections.received];
      while (isLoadingNativeStrings()) await pause(releaseMs);
      for (const wait of retryDelaysMs) {
        if (left(ownThreads, since, received) === '') return '';
        await pause(wait);
      }
      const open = left(ownThreads, since, received);
      return open.includes('ProcessWrap') && hasChildWorked() ? `${open}, a busy child process` : open;
    };
  }

  /** Calls `tell` with the verdict when it is known, unless another job has begun by then. */
  check(tell: Report, tries: readonly number[] = retryDelaysMs): void {
    const { clock, processState, tenants } = this.#options;
    if (this.#spoiledBy !== undefined) return tell('spoiled', this.#spoiledBy, false);
    if (processState.areChanged)
      return tell('spoiled', 'a job has changed the working directory, the environment, the umask or the user', false);
    if (this.#anyMayLeave && this.#suspect === undefined) return this.#checkBounds(tell);
    const { left, hasOpened = false } = this.#resources.find(this.#open());
    const why = left === '' ? this.#owners.left() : `a job left ${left} behind`;
    if (why === undefined) return this.#checkPrograms(tell, hasOpened);
    const isBusy = tenants()?.isReleasing === true || isLoadingNativeStrings();
    const [wait, ...rest] = isBusy ? [releaseMs, ...retryDelaysMs] : tries;
    if (wait === undefined) return tell('spoiled', left === '' ? why : withCallSite(why, this.#owners.callSite), false);
    const ends = this.#ends;
    clock.after(wait, () => {
      if (ends === this.#ends && tenants()?.isIdle !== false) this.check(tell, rest);
    });
  }

  #checkBounds(tell: Report): void {
    if ((this.#skips -= 1) >= 0) return tell('clean', '', false);
    this.#skips = Math.floor(this.#owners.size / timersPerSkip);
    const { handles, threads } = maxAllowed;
    if (this.#workers.size > threads) tell('spoiled', `jobs have left more than ${threads} threads behind`, false);
    else if (this.#resources.allow(this.#open()) <= handles) tell('clean', '', false);
    else tell('spoiled', `jobs have left more than ${handles} open handles behind`, false);
  }

  #pollBounds(): string | undefined {
    const allowed = this.#anyMayLeave ? this.#owners.allowed : [];
    const last = allowed.findLast(({ callSite }) => callSite !== undefined);
    if (allowed.length <= maxAllowed.resources) return undefined;
    return withCallSite(`jobs have left more than ${maxAllowed.resources} timers and requests behind`, last?.callSite);
  }

  /**
   * No poll runs while the event loop is blocked. So the agent hears of an ended job's timer, until that and its promises are done.
   * Beside a running job, they may be working for that one.
   */
  #beforeTimer(holder: Holder): void {
    const { stray } = this.#options;
    if (stray === undefined || !holder.isOver || !this.#anybody.isOver) return;
    stray(true);
    queueMicrotask(() => process.nextTick(stray, false));
  }

  get #suspects(): Suspects {
    if (this.#anybody.isOver) return 'ended';
    return this.#options.clock.now() - this.#failedAt < afterFailureMs ? 'failed' : 'none';
  }

  /** Code without a context belongs to an untracked job, also after the job's end. While such a job is known to start things, it stays fast. */
  #holder(): Holder | undefined {
    const untracked = this.#options.tenants()?.untracked;
    if (untracked === undefined || untracked !== this.#stray) resumeTracking();
    const holder = currentHolder();
    if (holder !== undefined || isNoJob()) return holder;
    return (this.#stray = untracked ?? this.#stray);
  }

  /** The agent also knows the executor's cgroup, but not which programs may stay. */
  #checkPrograms(tell: Report, hasOpened: boolean): void {
    const [programs, suspect] = [this.#childProcesses, this.#suspect];
    this.#suspect = undefined;
    const isKept = (pid: number): boolean => programs.isKept(pid);
    if (!this.#forks.happened(isKept, programs.hasKeptThreads)) return tell('clean', '', hasOpened);
    if (!programs.hasKept) return tell('forked', programs.leftBy(suspect), hasOpened);
    const why = programs.left(true);
    tell(why === undefined ? 'clean' : 'spoiled', why ?? '', hasOpened);
  }

  #pollAfter(ms: number): void {
    if (this.#poll !== undefined && this.#poll.ms <= ms) return;
    this.#poll?.timer.cancel();
    this.#poll = { ms, timer: outside(() => this.#options.clock.after(ms, () => this.#pollNow())) };
  }

  #pollNow(): void {
    const { clock, found } = this.#options;
    const isIdle = this.#anybody.isOver;
    // Work that ran while jobs did may have been theirs.
    if (!isIdle || this.#received === undefined) this.#owners.forgive(this.#anybody);
    const hasConnections = isIdle && this.#pollConnections();
    this.#poll = undefined;
    if (this.#suspects !== 'none') this.#threadPool?.follow();
    this.#tellUnfinished(this.#anyMayLeave && this.#owners.unfinished.length > 0);
    const why = this.#owners.poll(clock.now(), isIdle) ?? this.#pollPrograms() ?? this.#pollBounds();
    if (why !== undefined) return found(why);
    if (isIdle && this.#isUnchecked) this.#checkShared();
    if (this.#owners.hasSuspects || this.#childProcesses.isDue) this.#pollAfter(pollMs.soon);
    else if (hasConnections || this.#hasUnfinished) this.#pollAfter(pollMs.idle);
  }

  /** Returns whether jobs have left any open. */
  #pollConnections(): boolean {
    const { received } = this.#connections;
    if ((received ?? 0) > (this.#received ?? Infinity))
      this.#owners.note(this.#anybody, { what: 'reads from a connection' });
    this.#received = received ?? 0;
    return received !== undefined;
  }

  #pollPrograms(): string | undefined {
    const now = this.#options.clock.now();
    if (now - this.#programsSeenAt < processes.viewPauseMs) return undefined;
    if (this.#childProcesses.isDue) this.#programsSeenAt = now;
    const why = this.#childProcesses.left(false);
    this.#programPolls = why === undefined ? 0 : this.#programPolls + 1;
    return this.#programPolls < maxProgramPolls ? undefined : why;
  }

  /** The agent waits for no verdict of a shared executor, and searches no programs for it. */
  #checkShared(): void {
    this.#isUnchecked = false;
    this.check((verdict, why) => {
      const left = verdict === 'forked' ? this.#childProcesses.left(true) : why;
      if (left !== undefined && left !== '') this.#options.found(left);
    });
  }

  #followThread(worker: Worker): void {
    const holder = this.#holder();
    if (holder !== undefined) this.#follower.add({ holder, what: aThread, isOpen: () => worker.threadId !== -1 });
    const threads = isNoJob() ? this.#keptWorkers : this.#workers;
    threads.add(worker);
    if (!isNoJob()) this.#forks.note();
    if (isNoJob()) this.#childProcesses.followThread(worker, holder ?? jobsModule);
    worker.once('exit', () => threads.delete(worker));
  }

  #open(): Open {
    const { tick, isWriting } = this.#options;
    const counts = new Map<string, number>();
    for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    for (const kind of this.#watchers.open) counts.set(kind, (counts.get(kind) ?? 1) - 1);
    // They come and go, so a baseline could not hold them.
    const timers = this.#anyMayLeave ? this.#owners.allowed.filter((each) => each.hasRef !== undefined).length : 0;
    if (timers > 0) counts.set('Timeout', (counts.get('Timeout') ?? 0) - timers);
    if (this.#workers.size > 0) counts.set('Worker', this.#workers.size);
    else if (this.#keptWorkers.size > 0) counts.delete('MessagePort');
    if (this.#childProcesses.areAllKept) counts.delete('ProcessWrap');
    // The scheduled end of the tick and data that the agent has not read yet do not belong to the job.
    if (tick.isScheduled) counts.set('Immediate', (counts.get('Immediate') ?? 1) - 1);
    if (isWriting()) counts.set('SimpleWriteWrap', (counts.get('SimpleWriteWrap') ?? 1) - 1);
    return counts;
  }
}

/**
 * Whether losing this leftover deserves a warning. Libraries set timers to close idle connections; while there is a
 * pool, a timer without a call site is assumed to be one of them.
 */
function isLoss(left: OwnedResource): boolean {
  if (left.hasRef === undefined) return true;
  const [line] = linesOf(left.callSite);
  return line === undefined ? left.counts?.() !== false : !line.includes('node_modules');
}
