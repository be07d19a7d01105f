// The queue of requests that wait for an executor of the pool.

import { FairJobQueue } from './fair-job-queue.ts';
import type { PendingJob, Executor, Ticket } from '../contract/executor.ts';
import type { JobStats, Pace } from './job-stats.ts';
import type { PoolRequest } from './requests.ts';
import { isExclusive } from './requests.ts';

/** The priority of a cast that names none. Actors wait with it. */
const defaultPriority = 128;

/** A request for an executor, until it is granted, refused or withdrawn. */
export class Waiter implements Ticket {
  readonly request: PoolRequest;
  /** The name of its job. Undefined: the pool does not measure it. */
  readonly name: string | undefined;
  readonly priority: number;
  /** Whether it is for a finite generator. */
  readonly isFinite: boolean;
  readonly receiver: PendingJob | Pick<PendingJob, 'granted' | 'refused'>;
  /** Undefined: it has come through `acquire`. */
  readonly job: PendingJob | undefined;
  /**
   * The key of its flow: requests with the same key wait for each other, see `CpuAdmission`. Empty: it waits for no
   * job.
   */
  flow = '';
  pace: Pace = 'long';
  /** The statistics of a long job that may be prefetched. */
  stats: JobStats | undefined;
  /** When it began to wait. */
  since = -Infinity;
  /** The executor in which it waits. */
  sentTo: Executor | undefined;
  isWaiting = false;
  isWithdrawn = false;
  readonly #withdraw: (waiter: Waiter) => void;

  constructor(request: PoolRequest, receiver: Waiter['receiver'], withdraw: (waiter: Waiter) => void) {
    this.request = request;
    this.name = 'name' in request ? request.name : undefined;
    this.priority = ('priority' in request ? request.priority : undefined) ?? defaultPriority;
    this.isFinite = request.kind === 'generator' && request.isFinite;
    this.receiver = receiver;
    this.job = 'name' in receiver ? receiver : undefined;
    this.#withdraw = withdraw;
  }

  get isShort(): boolean {
    return this.pace === 'short';
  }

  get isSent(): boolean {
    return this.sentTo !== undefined;
  }

  abort(): void {
    this.isWithdrawn = true;
    this.#withdraw(this);
  }
}

/**
 * Requests that wait for an executor. Each one is served, refused or withdrawn once. Among equal requests, priorities
 * and the round robin of clients apply as in a lane, because a lane can have more slots than there are executors.
 */
export class Waiters {
  /** The requests of each flow, oldest first. */
  readonly flows: Map<string, Set<Waiter>> = new Map();
  /** Number of waiting requests, and of those that have come through `acquire`, such as the ones of actors. */
  size = 0;
  others = 0;
  /** Each with its id in `FairJobQueue`. */
  readonly #waiters: Map<Waiter, string> = new Map();
  /** Grouped by the executors that they can use. If one request cannot be served, the others of its group cannot either. */
  readonly #groups: Map<string, FairJobQueue<Waiter>> = new Map();
  /** Cached until a request is added or removed. */
  #requests: readonly PoolRequest[] | undefined;
  #ids = 0;

  get all(): Iterable<Waiter> {
    return this.#waiters.keys();
  }

  get requests(): readonly PoolRequest[] {
    return (this.#requests ??= Array.from(this.all, ({ request }) => request));
  }

  add(waiter: Waiter): void {
    const { request } = waiter;
    const id = String((this.#ids += 1));
    this.#waiters.set(waiter, id);
    waiter.isWaiting = true;
    this.size += 1;
    if (waiter.job === undefined) this.others += 1;
    this.#queueOf(request).enqueue(waiter, { id, client: request.incarnation, priority: waiter.priority });
    this.#requests = undefined;
    this.#list(waiter);
  }

  /** `classify` may give requests another flow. They keep their places. */
  reflow(classify: (waiter: Waiter) => unknown): void {
    this.flows.clear();
    for (const waiter of this.all) {
      classify(waiter);
      this.#list(waiter);
    }
  }

  /** A request was served without waiting. */
  served(request: PoolRequest): void {
    if (request.kind === 'function' || request.kind === 'generator') this.#queueOf(request).served(request.incarnation);
  }

  /**
   * Serves requests while `give` returns executors, one of each group in rotation. A request that is `held` for processors or memory lets
   * other flows pass.
   */
  serve(give: (waiter: Waiter) => Executor | 'held' | undefined, isHeld: (waiter: Waiter) => boolean): void {
    const open = new Set(this.#groups.values());
    while (open.size > 0) {
      for (const queue of open) {
        const first = queue.peek();
        const given = first && give(first);
        const waiter = given === 'held' ? this.#passing(first as Waiter, isHeld) : first;
        const executor = waiter === first ? given : waiter && give(waiter);
        if (waiter === undefined || executor === undefined || executor === 'held') {
          open.delete(queue);
          continue;
        }
        if (waiter === first) queue.dequeue();
        else queue.served(waiter.request.incarnation);
        this.remove(waiter);
        this.#moveToEnd(waiter.request);
        waiter.receiver.granted(executor, false);
      }
    }
  }

  /** Executors often become free one at a time, so the rotation goes on from one call of `serve` to the next. */
  #moveToEnd(request: PoolRequest): void {
    if (this.#groups.size < 2) return;
    const group = groupOf(request);
    const queue = this.#groups.get(group);
    if (queue !== undefined && this.#groups.delete(group)) this.#groups.set(group, queue);
  }

  /** The request of the same group that may pass this one: of the highest priority, and then the oldest. */
  #passing({ request: { spawnKey }, flow: held }: Waiter, isHeld: (waiter: Waiter) => boolean): Waiter | undefined {
    const rank = (a: Waiter, b: Waiter): number =>
      b.priority - a.priority || Number(this.#waiters.get(a)) - Number(this.#waiters.get(b));
    let best: Waiter | undefined;
    for (const [flow, waiters] of this.flows) {
      if (flow === held) continue;
      for (const waiter of waiters) {
        if (!isExclusive(waiter.request) || waiter.request.spawnKey !== spawnKey) continue;
        if ((best === undefined || rank(waiter, best) < 0) && !isHeld(waiter)) best = waiter;
        break;
      }
    }
    return best;
  }

  /** Refuses matching requests. Default: all. */
  refuse(error: Error, matches: (request: PoolRequest) => boolean = () => true): void {
    const refused = [...this.all].filter(({ request }) => matches(request));
    for (const waiter of refused) this.remove(waiter);
    for (const waiter of refused) waiter.receiver.refused(error);
  }

  #list(waiter: Waiter): void {
    this.flows.set(waiter.flow, (this.flows.get(waiter.flow) ?? new Set<Waiter>()).add(waiter));
  }

  #unlist(waiter: Waiter): void {
    const { flow } = waiter;
    const others = this.flows.get(flow);
    if (others?.delete(waiter) === true && others.size === 0) this.flows.delete(flow);
  }

  #queueOf(request: PoolRequest): FairJobQueue<Waiter> {
    const group = groupOf(request);
    const known = this.#groups.get(group);
    if (known !== undefined) return known;
    const queue = new FairJobQueue<Waiter>();
    this.#groups.set(group, queue);
    return queue;
  }

  remove(waiter: Waiter): void {
    const id = this.#waiters.get(waiter);
    if (id === undefined) return;
    this.#unlist(waiter);
    this.#waiters.delete(waiter);
    waiter.isWaiting = false;
    this.size -= 1;
    if (waiter.job === undefined) this.others -= 1;
    this.#requests = undefined;
    const group = groupOf(waiter.request);
    const queue = this.#groups.get(group);
    queue?.remove(id);
    // Queues for exclusive executors are kept, because they remember the order of clients.
    if (queue?.size === 0 && !isExclusive(waiter.request)) this.#groups.delete(group);
  }
}

function groupOf({ kind, spawnKey, incarnation }: PoolRequest): string {
  return kind === 'function' || kind === 'generator' ? `exclusive ${spawnKey}` : `shared ${spawnKey} ${incarnation}`;
}
