import type { AttemptError, Ended, Outcome, Start, WorkAnswer, WorkMessage } from '../protocol.ts';
import { parkMsOf } from '../protocol.ts';
import type { Core, Taker } from './core.ts';
import type { Gates } from './facts.ts';
import { lifeOf, type Job, type Run } from './job.ts';
import { inline } from './views.ts';

/** A moment on both clocks: leases go by the monotonic one, and all else by the time since the epoch. */
export interface Now {
  readonly monotonic: number;
  readonly wall: number;
}

/** A runner, as this life of the queue has heard it. */
interface Heard {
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
export interface Asking extends Taker {
  readonly message: WorkMessage;
  /** When it came, on the monotonic clock. */
  readonly at: number;
  /** Whether a fact was recorded since it came. Only that proves that no later life of the queue had begun by then. */
  isRenewed: boolean;
}

/** Clocks of different machines may differ in speed by so much. */
const drift = 1.05;
/** That a runner's jobs were short says nothing about those that come later than this. */
const aheadMs = 50;

/**
 * The leases of runners. A runner counts its lease from when it sent a message. The queue counts from when that arrived, and adds the time for a
 * kill. So a job is dead before the queue gives it to anybody else. A new life has heard nobody, and counts from its own beginning.
 */
export class Runners {
  readonly #core: Core;
  readonly #heard: Map<string, Heard> = new Map();
  /** The latest progress of running jobs. It is not stored. */
  readonly progress: WeakMap<object, { readonly value: Uint8Array; readonly version: string }> = new WeakMap();

  constructor(core: Core, { monotonic }: Now) {
    this.#core = core;
    core.isOffered = (name) => [...this.#heard.values()].some(({ offered }) => offered?.has(name));
    for (const [runner, { node }] of core.table.leases)
      this.#heard.set(runner, { at: monotonic, renewedAt: -Infinity, serial: 0, node, jobs: [], names: new Set() });
  }

  /** How long a message may stay unanswered. */
  get parkMs(): number {
    return parkMsOf(this.#core.settings.lease);
  }

  /** The runners that have asked lately. */
  present({ monotonic }: Now): [runner: string, heard: Readonly<Heard>][] {
    return [...this.#heard].filter(([, { at, serial }]) => serial > 0 && monotonic - at < 3 * this.parkMs);
  }

  /** Takes what a runner reports. Undefined: a later message has overtaken this one, so only its ends count. */
  hear(message: WorkMessage, now: Now): Asking | undefined {
    const core = this.#core;
    const { runner, node, serial, jobs } = message;
    for (const ended of message.ended) core.end(ended, now.wall);
    const heard = this.#heard.get(runner) ?? {
      at: 0,
      renewedAt: -Infinity,
      serial: 0,
      node,
      jobs: [],
      names: new Set(),
    };
    if (serial <= heard.serial) return undefined;
    this.#heard.set(runner, heard);
    heard.since ??= now.monotonic;
    [heard.at, heard.serial] = [now.monotonic, serial];
    if (jobs.length !== heard.jobs.length || jobs.some((name, at) => name !== heard.jobs[at])) this.#learn(heard, jobs);
    this.#takeBackUnheard(message, now);
    for (const dead of message.dead ?? [])
      if (dead !== runner)
        this.#giveUp(dead, 'or its runner of the queues has restarted', now, message.exited?.includes(dead));
    for (const [id, fence, value] of message.progress) this.#progressed(id, fence, value, serial);
    const asking: Asking = {
      runner,
      serial,
      names: heard.names,
      jobs: [],
      ahead: 0,
      message,
      at: heard.at,
      isRenewed: false,
    };
    this.#moveGates(asking, now.wall);
    const holds = (core.table.leases.get(runner)?.jobs.size ?? 0) > 0;
    // When the log is written anyway, a renewal costs nothing.
    if (holds && (core.facts.length > 0 || now.monotonic - heard.renewedAt >= this.parkMs / 2)) this.#renew(asking);
    return asking;
  }

  #learn(heard: Heard, names: readonly string[]): void {
    const renamed = [...this.#core.settings.renamedJobs].filter(([, name]) => names.includes(name));
    [heard.jobs, heard.names] = [names, new Set([...names, ...renamed.map(([earlier]) => earlier)])];
    if (names.length > 0) heard.offered = heard.names;
    const unknown = names.filter((name) => !this.#core.table.names.has(name));
    if (unknown.length > 0) this.#core.record(['names', unknown]);
  }

  /** Jobs whose answer was lost on its way, or that the runner gives back, have never begun. */
  #takeBackUnheard({ runner, settled, holds }: WorkMessage, { wall }: Now): void {
    const held = new Set(holds);
    const unheard: Ended[] = [];
    for (const [fence, { id, life }] of this.#core.table.leases.get(runner)?.jobs ?? [])
      if (!held.has(fence) && (life?.run?.serial ?? 0) <= settled)
        unheard.push({ id, fence, outcome: { is: 'refused', ms: 0 } });
    // Each goes to the front of its line.
    for (const ended of unheard.toReversed()) this.#core.end(ended, wall);
  }

  #progressed(id: string, fence: number, value: Uint8Array, serial: number): void {
    const run = this.#core.table.open.get(id)?.life?.run;
    if (run?.fence !== fence) return;
    this.progress.set(run, { value, version: `${fence}.${serial}` });
    this.#core.onChange(id, true);
  }

  /** Records which attempts wait at their node, and lets those begin that may. */
  #moveGates(asking: Asking, now: number): void {
    const { table, lineup } = this.#core;
    const { waiting, ready, holds } = asking.message;
    const jobs = table.leases.get(asking.runner)?.jobs;
    if (jobs === undefined || waiting.length + table.gated.size === 0) return;
    const runOf = (fence: number): Run | undefined => jobs.get(fence)?.life?.run;
    const record = (closed: number[], opened: number[]): void => {
      if (closed.length + opened.length > 0) this.#renew(asking, [now, closed, opened]);
      for (const job of [...closed, ...opened].flatMap((fence) => jobs.get(fence) ?? [])) {
        lineup.review(job, now);
        this.#core.onChange(job.id);
      }
    };
    const waits = new Set(waiting);
    record(
      waiting.filter((fence) => jobs.has(fence) && runOf(fence)?.gate === undefined),
      // A life of an earlier build has let these begin.
      holds.filter((fence) => runOf(fence)?.gate === 'closed' && !waits.has(fence)),
    );
    const recalled = new Set(this.#recallsOf(asking));
    const wanted = ready.filter(
      (fence) => runOf(fence)?.gate === 'closed' && !runOf(fence)?.isCancelled && !recalled.has(fence),
    );
    record(
      [],
      wanted.filter((_, before) => table.starts.freeAt('', before) <= now),
    );
  }

  /** The attempts that have not begun and must go back: for a pause, or because a job of a higher priority waits behind them. */
  #recallsOf({ runner, names, message: { waiting } }: Asking): number[] {
    if (waiting.length === 0) return [];
    const { table, lineup } = this.#core;
    let highest = table.isPaused ? Infinity : (lineup.next(names)?.priority ?? 0);
    return waiting
      .toSorted((a, b) => b - a)
      .filter((fence) => {
        const job = table.leases.get(runner)?.jobs.get(fence);
        if (job === undefined || !table.gated.has(job)) return false;
        highest = Math.max(highest, job.priority);
        return job.priority < highest;
      });
  }

  #mayBegin(runner: string, fence: number): boolean {
    return this.#core.table.leases.get(runner)?.jobs.get(fence)?.life?.run?.gate === 'open';
  }

  #renew(asking: Asking, gates?: Gates): void {
    if (asking.isRenewed && gates === undefined) return;
    const { runner, node, dying } = asking.message;
    const lease = ['lease', runner, node, Math.ceil((this.#core.settings.lease + dying) * drift)] as const;
    this.#core.record(gates === undefined ? lease : [...lease, gates]);
    asking.isRenewed = true;
    const heard = this.#heard.get(runner);
    if (heard !== undefined) heard.renewedAt = heard.at;
  }

  /** Gives the jobs that may start to these runners. */
  serve(all: Iterable<Asking>, { monotonic, wall }: Now): void {
    const { table, lineup, settings } = this.#core;
    if (table.isPaused || table.running >= settings.concurrency || table.starts.freeAt('') > wall) return;
    lineup.advance(wall);
    // After the queue has stood still, a message may be older than any lease that it could get. Nothing would end the lease of a runner that
    // was given up while its message was parked.
    const takers = [...all].filter((asking) => {
      const age = monotonic - asking.at;
      asking.ahead = age <= aheadMs ? (asking.message.ahead ?? 0) : 0;
      const isPresent = age <= 2 * this.parkMs && this.#heard.has(asking.runner);
      return isPresent && this.#core.isRateFree(asking, wall) && this.#core.nextFor(asking) !== undefined;
    });
    for (const asking of takers) this.#renew(asking);
    this.#core.hand(takers, wall);
  }

  /** The attempts that a runner must kill, and is not killing yet. */
  killsOf(asking: Asking): number[] {
    const { runner, holds, killing, ready } = asking.message;
    const jobs = this.#core.table.leases.get(runner)?.jobs;
    const kills = holds.filter((fence) => jobs?.has(fence) !== true);
    for (const [fence, { life }] of jobs ?? []) if (life?.run?.isCancelled === true) kills.push(fence);
    kills.push(...this.#recallsOf(asking), ...ready.filter((fence) => !this.#mayBegin(runner, fence)));
    return kills.filter((fence) => !killing.includes(fence));
  }

  answerOf(asking: Asking): WorkAnswer {
    const { lease, perNode: places } = this.#core.settings;
    const start = asking.jobs.map((job) => this.#startOf(job, asking));
    const begin = asking.message.ready.filter((fence) => this.#mayBegin(asking.runner, fence));
    return { lease: asking.isRenewed ? lease : undefined, start, begin, places, kill: this.killsOf(asking) };
  }

  #startOf(job: Job, { message }: Asking): Start {
    const { id, name, key, addedAt, args, retrying, carrier } = job;
    const { run, failures, crashes } = lifeOf(job);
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
      ...(carrier && { carrier }),
    };
  }

  /** Takes the jobs of silent runners back, now that they are surely dead. */
  expire(now: Now): void {
    const { table, settings } = this.#core;
    for (const [runner, { at }] of this.#heard)
      if (now.monotonic - at > (table.leases.get(runner)?.holdMs ?? settings.lease))
        this.#giveUp(runner, 'has fallen silent', now);
  }

  #giveUp(runner: string, why: string, { wall }: Now, hasExited: boolean = false): void {
    this.#heard.delete(runner);
    const lease = this.#core.table.leases.get(runner);
    if (lease === undefined) return;
    const error: AttemptError = { name: 'ClusterError', code: 'down', message: `The node ${lease.node} ${why}.` };
    const begun: Outcome = hasExited ? { is: 'interrupted' } : { is: 'crashed', error };
    for (const [fence, { id, life }] of [...lease.jobs].toReversed()) {
      const outcome: Outcome = life?.run?.gate === 'closed' ? { is: 'refused', ms: 0 } : begun;
      this.#core.end({ id, fence, outcome }, wall);
    }
    this.#core.record(['left', runner]);
  }
}
