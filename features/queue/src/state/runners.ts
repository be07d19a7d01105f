// The queue's side of the protocol with its runners. `hear` applies a runner's message, `serve` gives it jobs,
// `answerOf` builds the reply, and `expire` takes back the jobs of silent runners. A gated attempt waits at its node
// until the queue lets it begin.
import type { AttemptError, Ended, Outcome, Start, WorkAnswer, WorkMessage } from '../protocol.ts';
import { parkMsOf } from '../protocol.ts';
import type { Core, Taker } from './core.ts';
import type { Gates } from './facts.ts';
import { historyOf, precedenceOf, type Job, type Run } from './job.ts';
import { inline } from './views.ts';

/** A moment on both clocks: leases go by the monotonic one, and all else by the time since the epoch. */
export interface Now {
  readonly monotonic: number;
  readonly wall: number;
}

/** The state of a runner, from the messages that this activation has received. */
interface RunnerState {
  /** Monotonic: when its last message came, and the last one for which its lease was recorded. */
  at: number;
  renewedAt: number;
  /** When its first message came. */
  since?: number;
  serial: number;
  readonly node: string;
  /** The jobs that it takes now, and the same with their earlier names. */
  jobs: readonly string[];
  names: ReadonlySet<string>;
  /** The last `names` that were not empty. */
  offered?: ReadonlySet<string>;
}

/** A message of a runner that has not been answered. */
export interface WorkRequest extends Taker {
  readonly message: WorkMessage;
  /** When it came, on the monotonic clock. */
  readonly at: number;
  /** Whether a fact was recorded since it came. Only that proves that no later activation of the queue had begun by then. */
  isRenewed: boolean;
}

/** The factor by which the clocks of different machines may differ in speed. */
const drift = 1.05;
/** A runner's request to prefetch expires after this time, since later jobs may not be short. */
const prefetchMs = 50;

/**
 * Grants and expires the leases of a queue's runners. A runner counts its lease from when it sent a message. The queue counts from when that
 * arrived, and adds the time for a kill. So a job is dead before the queue gives it to another runner. A new activation has heard no runner,
 * and counts from its own start.
 */
export class Runners {
  readonly #core: Core;
  readonly #since: number;
  readonly #states: Map<string, RunnerState> = new Map();

  constructor(core: Core, { monotonic }: Now) {
    this.#core = core;
    this.#since = monotonic;
    core.isOffered = (name) => [...this.#states.values()].some(({ offered }) => offered?.has(name));
    for (const [runner, { node }] of core.table.leases)
      this.#states.set(runner, { at: monotonic, renewedAt: -Infinity, serial: 0, node, jobs: [], names: new Set() });
  }

  /** How long a message may stay unanswered. */
  get parkMs(): number {
    return parkMsOf(this.#core.settings.lease);
  }

  /** The runners that have asked lately. */
  present({ monotonic }: Now): [runner: string, state: Readonly<RunnerState>][] {
    return [...this.#states].filter(([, { at, serial }]) => serial > 0 && monotonic - at < 3 * this.parkMs);
  }

  /** Whether the activation is so young that runners may still be looking for it. */
  areAwaited({ monotonic }: Now): boolean {
    return monotonic - this.#since < 3 * this.parkMs;
  }

  /** Applies a runner's report. Undefined: a later message has overtaken this one, so only its ended attempts count. */
  hear(message: WorkMessage, now: Now): WorkRequest | undefined {
    const core = this.#core;
    const { runner, node, serial, jobs } = message;
    for (const ended of message.ended) core.end(ended, now.wall);
    const state = this.#states.get(runner) ?? {
      at: 0,
      renewedAt: -Infinity,
      serial: 0,
      node,
      jobs: [],
      names: new Set(),
    };
    if (serial <= state.serial) return undefined;
    this.#states.set(runner, state);
    state.since ??= now.monotonic;
    [state.at, state.serial] = [now.monotonic, serial];
    if (jobs.length !== state.jobs.length || jobs.some((name, at) => name !== state.jobs[at])) this.#learn(state, jobs);
    this.#takeBackUnheard(message, now);
    for (const dead of message.dead ?? [])
      if (dead !== runner)
        this.#giveUp(dead, 'or its runner of the queues has restarted', now, message.exited?.includes(dead));
    for (const [id, fence, progress] of message.progress) core.report(id, fence, { progress });
    for (const [id, fence, lines, count] of message.logs ?? []) core.report(id, fence, { lines, count });
    const request: WorkRequest = {
      runner,
      serial,
      names: state.names,
      jobs: [],
      ahead: 0,
      minUrgency: message.minUrgency ?? 0,
      message,
      at: state.at,
      isRenewed: false,
    };
    this.#moveGates(request, now.wall);
    const holds = (core.table.leases.get(runner)?.jobs.size ?? 0) > 0;
    // When the log is written anyway, a renewal costs nothing.
    if (holds && (core.facts.length > 0 || now.monotonic - state.renewedAt >= this.parkMs / 2)) this.#renew(request);
    return request;
  }

  #learn(state: RunnerState, names: readonly string[]): void {
    const renamed = [...this.#core.settings.renamedJobs].filter(([, name]) => names.includes(name));
    [state.jobs, state.names] = [names, new Set([...names, ...renamed.map(([earlier]) => earlier)])];
    if (names.length > 0) state.offered = state.names;
    const unknown = names.filter((name) => !this.#core.table.names.has(name));
    if (unknown.length > 0) this.#core.record(['names', unknown]);
  }

  /** Jobs whose answer was lost on its way, or that the runner gives back, have never begun. */
  #takeBackUnheard({ runner, settled, holds }: WorkMessage, { wall }: Now): void {
    const held = new Set(holds);
    const unheard: Ended[] = [];
    for (const [fence, { id, history }] of this.#core.table.leases.get(runner)?.jobs ?? [])
      if (!held.has(fence) && (history?.run?.serial ?? 0) <= settled)
        unheard.push({ id, fence, outcome: { is: 'refused', ms: 0 } });
    // Each goes to the front of its bucket.
    for (const ended of unheard.toReversed()) this.#core.end(ended, wall);
  }

  /** Records which attempts wait at their node, and lets those begin that may. */
  #moveGates(request: WorkRequest, now: number): void {
    const { table, readyQueue } = this.#core;
    const { waiting, ready, holds } = request.message;
    const jobs = table.leases.get(request.runner)?.jobs;
    if (jobs === undefined || waiting.length + table.gated.size === 0) return;
    const runOf = (fence: number): Run | undefined => jobs.get(fence)?.history?.run;
    const record = (closed: number[], opened: number[]): void => {
      if (closed.length + opened.length > 0) this.#renew(request, [now, closed, opened]);
      for (const job of [...closed, ...opened].flatMap((fence) => jobs.get(fence) ?? [])) {
        readyQueue.review(job, now);
        this.#core.onChange(job.id);
      }
    };
    const waits = new Set(waiting);
    record(
      waiting.filter((fence) => jobs.has(fence) && runOf(fence)?.gate === undefined),
      // An activation of an earlier build has let these begin.
      holds.filter((fence) => runOf(fence)?.gate === 'closed' && !waits.has(fence)),
    );
    const recalled = new Set(this.#recallsOf(request));
    const isKeyHeld = (fence: number): boolean => table.keyStarts.heldUntil(jobs.get(fence)?.key ?? '') > now;
    const wanted = ready.filter(
      (fence) =>
        runOf(fence)?.gate === 'closed' && !runOf(fence)?.isCancelled && !recalled.has(fence) && !isKeyHeld(fence),
    );
    record(
      [],
      wanted.filter((_, before) => table.starts.freeAt('', before) <= now),
    );
  }

  /** The attempts that have not begun and must go back: for a pause, or because a job of a higher priority waits behind them. */
  #recallsOf({ runner, names, message: { waiting } }: WorkRequest): number[] {
    if (waiting.length === 0) return [];
    const { table, readyQueue } = this.#core;
    const next = readyQueue.next(names);
    let highest = table.isPaused ? Infinity : next === undefined ? 0 : precedenceOf(next);
    return waiting
      .toSorted((a, b) => b - a)
      .filter((fence) => {
        const job = table.leases.get(runner)?.jobs.get(fence);
        if (job === undefined || !table.gated.has(job)) return false;
        highest = Math.max(highest, precedenceOf(job));
        return precedenceOf(job) < highest;
      });
  }

  #mayBegin(runner: string, fence: number): boolean {
    return this.#core.table.leases.get(runner)?.jobs.get(fence)?.history?.run?.gate === 'open';
  }

  #renew(request: WorkRequest, gates?: Gates): void {
    if (request.isRenewed && gates === undefined) return;
    const { runner, node, dying } = request.message;
    const lease = ['lease', runner, node, Math.ceil((this.#core.settings.lease + dying) * drift)] as const;
    this.#core.record(gates === undefined ? lease : [...lease, gates]);
    request.isRenewed = true;
    const state = this.#states.get(runner);
    if (state !== undefined) state.renewedAt = state.at;
  }

  /** Gives the jobs that may start to these runners. */
  serve(all: Iterable<WorkRequest>, { monotonic, wall }: Now): void {
    const { table, readyQueue } = this.#core;
    if (table.isPaused || table.starts.freeAt('') > wall) return;
    readyQueue.advance(wall);
    // After the queue has stood still, a message may be older than any lease that it could get. Nothing would end the lease of a runner that
    // was given up while its message was parked.
    const takers = [...all].filter((request) => {
      const age = monotonic - request.at;
      request.ahead = age <= prefetchMs ? (request.message.ahead ?? 0) : 0;
      const isPresent = age <= 2 * this.parkMs && this.#states.has(request.runner);
      return isPresent && this.#core.isRateFree(request, wall) && this.#core.nextFor(request) !== undefined;
    });
    for (const request of takers) this.#renew(request);
    this.#core.hand(takers, wall);
  }

  /** The attempts that a runner must kill, and is not killing yet. */
  killsOf(request: WorkRequest): number[] {
    const { runner, holds, killing, ready } = request.message;
    const jobs = this.#core.table.leases.get(runner)?.jobs;
    const kills = holds.filter((fence) => jobs?.has(fence) !== true);
    for (const [fence, { history }] of jobs ?? []) if (history?.run?.isCancelled === true) kills.push(fence);
    kills.push(...this.#recallsOf(request), ...ready.filter((fence) => !this.#mayBegin(runner, fence)));
    return kills.filter((fence) => !killing.includes(fence));
  }

  answerOf(request: WorkRequest): WorkAnswer {
    const { lease, perNode } = this.#core.settings;
    const places = perNode + this.#borrowedAt(request.runner);
    const start = request.jobs.map((job) => this.#startOf(job, request));
    const begin = request.message.ready.filter((fence) => this.#mayBegin(request.runner, fence));
    return {
      lease: request.isRenewed ? lease : undefined,
      start,
      begin,
      places,
      kill: this.killsOf(request),
      knowsUrgency: true,
    };
  }

  /** How many of a runner's jobs may be in the slots of others that wait. */
  #borrowedAt(runner: string): number {
    const lent = this.#core.children.lentTo(Infinity, runner);
    const jobs = lent === 0 ? [] : [...(this.#core.table.leases.get(runner)?.jobs.values() ?? [])];
    return Math.min(lent, jobs.filter(({ urgency }) => urgency !== undefined).length);
  }

  #startOf(job: Job, { message }: WorkRequest): Start {
    const { id, name, key, addedAt, args, retrying, carrier } = job;
    const { run, failures, crashes } = historyOf(job);
    const { settings } = this.#core;
    const renamed = settings.renamedJobs.get(name);
    const timeout = retrying?.timeout ?? settings.timeout;
    return {
      id,
      job: renamed !== undefined && message.jobs.includes(renamed) ? renamed : name,
      key,
      addedAt,
      args: inline(args),
      fence: run?.fence ?? 0,
      attempt: failures + 1,
      attempts: retrying?.attempts ?? settings.attempts,
      timeout: timeout === Infinity ? undefined : timeout,
      alone: crashes > 0,
      asks: run?.gate === 'closed',
      ...(retrying?.followsFailure && { followsFailure: true }),
      ...(carrier && { carrier }),
    };
  }

  /** Takes the jobs of silent runners back, now that they are surely dead. */
  expire(now: Now): void {
    const { table, settings } = this.#core;
    for (const [runner, { at }] of this.#states)
      if (now.monotonic - at > (table.leases.get(runner)?.holdMs ?? settings.lease))
        this.#giveUp(runner, 'has fallen silent', now);
  }

  #giveUp(runner: string, why: string, { wall }: Now, hasExited: boolean = false): void {
    this.#states.delete(runner);
    const lease = this.#core.table.leases.get(runner);
    if (lease === undefined) return;
    const error: AttemptError = { name: 'ClusterError', code: 'down', message: `The node ${lease.node} ${why}.` };
    const begun: Outcome = hasExited ? { is: 'interrupted' } : { is: 'crashed', error };
    for (const [fence, { id, history }] of [...lease.jobs].toReversed()) {
      const outcome: Outcome = history?.run?.gate === 'closed' ? { is: 'refused', ms: 0 } : begun;
      this.#core.end({ id, fence, outcome }, wall);
    }
    this.#core.record(['left', runner]);
  }
}
