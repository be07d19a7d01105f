// Limits how many parents (jobs that wait for child jobs) run on a node at once.

import type { Clock } from '@muster/rexi';
import type { Executors, RoomForParents } from '../../contract/executor.ts';
import { FairJobQueue } from '../../pool/fair-job-queue.ts';
import { decideChild } from './child-admission.ts';
import type { JobTable } from './job-table.ts';
import type { Job } from './job.ts';
import { releaseSlot } from './job.ts';

// A parent keeps its process while it waits, and a node can hold only so many. So further calls of a job that has had children wait here,
// without a slot or an executor. `decideChild` has the rules for children. Any other call is held back while
//
//   the node is full      all slots for parents are taken, or memory is short. It begins anyway once no parent has got an answer for `stallMs`,
//                         since they may be waiting for it. If there is no slot then, its requests fail with `overloaded`.
//   the node is crowded   children wait, or may need the remaining slots. One call of each job still begins every `passMs`,
//                         or when the one before it has ended.

const stallMs = 30_000;
const passMs = 1_000;
/** Time between two polls in ms, while calls are held back. */
const pollMs = 100;
/** The calls of a job get this many slots even if memory is short. */
const minSlots = 4;
/** This many calls of a job may wait for their children even if the node is crowded. */
const minWaiting = 2;
/** The share of the slots that is left to children with children of their own. */
const reserve = 1 / 4;
/** The maximum number of released calls of one job that wait for an executor at a time. */
const maxReleased = 8;
/** The maximum number of held calls whose callers are pinged, as they would be from the slots of a lane. */
const maxPinged = 64;

/** The calls of one job that has had children. */
interface Calls {
  readonly running: Set<Job>;
  readonly held: FairJobQueue<Job>;
  /** Calls that were held back and released, and have not begun yet. */
  readonly released: Set<Job>;
  /** How many parents one call has lately led to, and when that was seen. */
  size: number;
  sizeAt: number;
  /** The call that has begun last, while it runs. */
  latest: { readonly job: Job; readonly at: number } | undefined;
}

export interface ParentAdmissionOptions {
  readonly clock: Clock;
  readonly executors: Executors;
  readonly table: JobTable;
  /** Whether the job waits for its children. */
  readonly isWaiting: (job: Job) => boolean;
  /** The call may ask for a slot again. */
  readonly place: (job: Job) => void;
  readonly ping: (job: Job) => void;
}

/** Decides when a call of a job that has had children may begin. */
export class ParentAdmission {
  readonly #options: ParentAdmissionOptions;
  readonly #calls: Map<string, Calls> = new Map();
  /** The jobs with a process of their own that are parents, or may become parents. */
  readonly #parents: Set<Job> = new Set();
  readonly #held: Set<Job> = new Set();
  readonly #children: Set<Job> = new Set();
  readonly #waitingChildren: Set<Job> = new Set();
  /** The children that are held back, in the order of their arrival. Those that have ended meanwhile are not in `#held`. */
  readonly #heldChildren: Job[] = [];
  /** Children that were held back and released, and have not begun yet. */
  readonly #releasedChildren: Set<Job> = new Set();
  /** The child that has passed last, until it ends or the next one of its chain arrives. */
  #chain: Job | undefined;
  #passedAt = -Infinity;
  #progressAt = 0;
  #isPolling = false;
  #isWaking = false;

  constructor(options: ParentAdmissionOptions) {
    this.#options = options;
  }

  /** Number of calls of this job and client that are held back. */
  heldOf(name: string, client: string): number {
    return this.#calls.get(name)?.held.waitingOf(client) ?? 0;
  }

  addChild(job: Job): void {
    this.#children.add(job);
    if (this.#chain !== undefined && this.#options.isWaiting(this.#chain) && this.#callsOf(job) !== undefined)
      this.#chain = undefined;
    if (job.kind.host === undefined) this.#waitingChildren.add(job);
    job.exitListeners.push(() => {
      this.#children.delete(job);
      this.#waitingChildren.delete(job);
    });
  }

  /** The job waits for children. */
  suspended(job: Job): void {
    const { clock, table } = this.#options;
    const { name } = job.entry;
    if (!takesSlot(job)) return;
    if (!this.#calls.has(name)) {
      this.#calls.set(name, {
        running: new Set(),
        held: new FairJobQueue(),
        released: new Set(),
        size: 1,
        sizeAt: 0,
        latest: undefined,
      });
      for (const other of table.all) if (other.entry.name === name && other.executor !== undefined) this.begins(other);
    }
    if (!this.#children.has(job)) return;
    const users = [...this.#calls.values()].filter(({ running }) => running.size > 0);
    const size = Math.ceil(this.#parents.size / users.reduce((sum, { running }) => sum + running.size, 0));
    for (const calls of users) {
      if (size < this.#sizeOf(calls)) continue;
      calls.size = size;
      calls.sizeAt = clock.now();
    }
  }

  /** Holds the job back if it must not begin now. Returns whether it has. */
  holds(job: Job): boolean {
    const calls = this.#callsOf(job);
    if (calls === undefined) return false;
    if (this.#children.has(job)) return this.#holdsChild(job);
    const hasWaited = calls.released.has(job);
    const isNext = hasWaited || job.state === 'placing';
    if (calls.running.has(job) || ((isNext || calls.held.size === 0) && this.#hasRoom(calls, hasWaited))) return false;
    this.#hold(job, calls.released.delete(job));
    const priority = isNext ? job.priority + 0.5 : job.priority;
    calls.held.enqueue(job, { id: job.task.ref, client: job.session.incarnation, priority });
    return true;
  }

  #holdsChild(job: Job): boolean {
    if (job === this.#chain || this.#parents.has(job) || this.#admitsChild(job)) return false;
    this.#hold(job, this.#releasedChildren.delete(job));
    const older = this.#heldChildren.findLastIndex(({ task }) => task.id < job.task.id);
    this.#heldChildren.splice(older + 1, 0, job);
    return true;
  }

  #hold(job: Job, hasWaited: boolean): void {
    job.state = 'queued';
    releaseSlot(job);
    if (this.#held.size === 0 && !hasWaited) this.#progressAt = this.#options.clock.now();
    this.#held.add(job);
    this.#pollLater();
  }

  #admitsChild(job: Job): boolean {
    const { clock, executors, isWaiting } = this.#options;
    const room = executors.roomForParents?.();
    const now = clock.now();
    if (room === undefined || (this.#held.size > 0 && this.#isStalled(now))) return true;
    const taken = this.#taken(room);
    const decision = decideChild({
      taken,
      usual: (1 - reserve) * room.most,
      most: room.most,
      isMemoryShort: taken >= minSlots && room.isMemoryShort,
      continuesChain: this.#chain === undefined,
      isOverdue: now - this.#passedAt >= passMs && this.#chain?.executor !== undefined,
      hasRunningLeaf: () => [...this.#children].some((child) => child.executor !== undefined && !isWaiting(child)),
    });
    if (decision !== 'passes') return decision === 'begins';
    this.#chain = job;
    this.#passedAt = this.#progressAt = now;
    return true;
  }

  /** The job has got its executor. */
  begins(job: Job): void {
    if (this.#waitingChildren.size > 0 && this.#waitingChildren.delete(job)) this.#wakeSoon();
    const calls = this.#callsOf(job);
    if (calls === undefined) return;
    this.#parents.add(job);
    // The time for which it has waited for a process does not show that it needs a child that is held back.
    if (job === this.#chain) this.#passedAt = this.#options.clock.now();
    if (this.#releasedChildren.delete(job)) this.#wakeSoon();
    if (this.#children.has(job)) return;
    calls.running.add(job);
    calls.released.delete(job);
    calls.latest = { job, at: this.#options.clock.now() };
    this.#wakeSoon();
  }

  /** A request of the job has got its answer. */
  answered(job: Job): void {
    if (this.#parents.has(job)) this.#progressAt = this.#options.clock.now();
  }

  over(job: Job): void {
    const calls = this.#callsOf(job);
    if (calls === undefined) return;
    this.#parents.delete(job);
    this.#releasedChildren.delete(job);
    if (this.#chain === job) this.#chain = undefined;
    calls.running.delete(job);
    if (calls.latest?.job === job) calls.latest = undefined;
    calls.released.delete(job);
    if (this.#held.delete(job) && !this.#children.has(job)) calls.held.remove(job.task.ref);
    this.#wakeSoon();
  }

  #callsOf(job: Job): Calls | undefined {
    return this.#calls.size > 0 && takesSlot(job) ? this.#calls.get(job.entry.name) : undefined;
  }

  #sizeOf({ size, sizeAt }: Calls): number {
    return this.#options.clock.now() - sizeAt < stallMs ? size : 1;
  }

  #hasRoom(calls: Calls, hasWaited: boolean): boolean {
    const { clock, executors, isWaiting } = this.#options;
    const room = executors.roomForParents?.();
    const now = clock.now();
    if (room === undefined || (hasWaited && this.#isStalled(now))) return true;
    const taken = this.#taken(room);
    const size = Math.min(room.most, this.#sizeOf(calls));
    const needed = calls.running.size * size;
    // Calls that have begun may not have made all their parents yet.
    if (Math.max(taken, needed) + size > room.most || (needed >= minSlots && room.isMemoryShort)) return false;
    const areMany = [...calls.running].filter(isWaiting).length >= minWaiting;
    const usual = (1 - reserve) * room.most;
    const isCrowded = needed >= usual || (areMany && (taken >= usual || this.#waitingChildren.size > 0));
    return !isCrowded || (hasWaited && now - (calls.latest?.at ?? -Infinity) >= passMs);
  }

  #taken({ waiting }: RoomForParents): number {
    return waiting + [...this.#parents].filter((job) => !this.#options.isWaiting(job)).length;
  }

  #wakeSoon(): void {
    if (this.#held.size + this.#heldChildren.length === 0 || this.#isWaking) return;
    this.#isWaking = true;
    this.#options.clock.soon(() => {
      this.#isWaking = false;
      this.#releaseChildren();
      for (const calls of this.#calls.values()) this.#release(calls);
    });
  }

  #release(calls: Calls): void {
    while (calls.held.size > 0 && calls.released.size < maxReleased && this.#hasRoom(calls, true)) {
      const job = calls.held.dequeue() as Job;
      this.#held.delete(job);
      calls.released.add(job);
      this.#options.place(job);
    }
  }

  #releaseChildren(): void {
    for (let job = this.#heldChildren.at(-1); job !== undefined; job = this.#heldChildren.at(-1)) {
      if (this.#held.has(job) && (this.#releasedChildren.size >= maxReleased || !this.#admitsChild(job))) return;
      this.#heldChildren.pop();
      if (!this.#held.delete(job)) continue;
      this.#releasedChildren.add(job);
      this.#options.place(job);
    }
  }

  #pollLater(): void {
    const { clock, ping } = this.#options;
    if (this.#held.size === 0 || this.#isPolling) return;
    this.#isPolling = true;
    clock.after(pollMs, () => {
      this.#isPolling = false;
      for (const job of [...this.#held].slice(0, maxPinged)) ping(job);
      this.#wakeSoon();
      this.#pollLater();
    });
  }

  #isStalled(now: number): boolean {
    if (now - this.#progressAt < stallMs) return false;
    const computes = ({ executor }: Job): boolean => executor?.usage()?.isComputing === true;
    if ([...this.#children, ...this.#parents].some(computes)) this.#progressAt = now;
    return this.#progressAt !== now;
  }
}

/** Whether the job counts against the slots for parents. SQL statements do not: they are queued in the service. */
function takesSlot({ isolation, kind, entry }: Job): boolean {
  return isolation === 'exclusive' && kind.host === undefined && entry.isFinite !== true;
}
