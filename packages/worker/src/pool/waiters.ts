import { Turns } from './turns.ts';
import type { Applicant, Executor, Ticket } from '../contract/executor.ts';
import type { ExecutorRequest } from './slots.ts';

/** That of a cast which names none. Actors wait with it. */
const usualPriority = 128;

/** A request for an executor, until it is granted, refused or withdrawn. */
export class Waiter implements Ticket {
  readonly wish: ExecutorRequest;
  readonly applicant: Applicant | Pick<Applicant, 'granted' | 'refused'>;
  /** Short jobs with the same text here wait for each other, see `HotExecutors`. Undefined: it is no short job. */
  flow: string | undefined;
  /** The executor in which it waits. */
  sentTo: Executor | undefined;
  isWithdrawn = false;
  readonly #withdraw: (waiter: Waiter) => void;

  constructor(wish: ExecutorRequest, applicant: Waiter['applicant'], withdraw: (waiter: Waiter) => void) {
    this.wish = wish;
    this.applicant = applicant;
    this.#withdraw = withdraw;
  }

  /** Undefined: it has come through `acquire`. */
  get job(): Applicant | undefined {
    return 'name' in this.applicant ? this.applicant : undefined;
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
 * and turns of clients count like in a lane, because a lane can have more slots than there are executors.
 */
export class Waiters {
  /** The short jobs of each flow, oldest first. */
  readonly flows: Map<string, Set<Waiter>> = new Map();
  /** Each with its id in `Turns`. */
  readonly #waiters: Map<Waiter, string> = new Map();
  /** Grouped by kind. If one request cannot be served, the others of its kind cannot either. */
  readonly #kinds: Map<string, Turns<Waiter>> = new Map();
  /** Cached until a request is added or removed. */
  #wishes: readonly ExecutorRequest[] | undefined;
  #ids = 0;

  get size(): number {
    return this.#waiters.size;
  }

  get all(): Iterable<Waiter> {
    return this.#waiters.keys();
  }

  get wishes(): readonly ExecutorRequest[] {
    return (this.#wishes ??= Array.from(this.all, ({ wish }) => wish));
  }

  add(waiter: Waiter): void {
    const { wish, flow } = waiter;
    const id = String((this.#ids += 1));
    this.#waiters.set(waiter, id);
    this.#turnsOf(wish).enqueue(waiter, { id, client: wish.incarnation, priority: wish.priority ?? usualPriority });
    this.#wishes = undefined;
    if (flow !== undefined) this.flows.set(flow, (this.flows.get(flow) ?? new Set<Waiter>()).add(waiter));
  }

  /** It keeps its place, but no longer counts as a short job. */
  leaveFlow(waiter: Waiter): void {
    this.#unlist(waiter);
    waiter.flow = undefined;
  }

  /** A request was served without waiting. */
  served(wish: ExecutorRequest): void {
    if (wish.isolation === 'exclusive') this.#turnsOf(wish).served(wish.incarnation);
  }

  /** Serves requests while `give` returns executors, one of each kind in turn. */
  serve(give: (waiter: Waiter) => Executor | undefined): void {
    const open = new Set(this.#kinds.values());
    while (open.size > 0) {
      for (const turns of open) {
        const waiter = turns.peek();
        const executor = waiter && give(waiter);
        if (waiter === undefined || executor === undefined) {
          open.delete(turns);
          continue;
        }
        turns.dequeue();
        this.remove(waiter);
        waiter.applicant.granted(executor, false);
      }
    }
  }

  /** Refuses matching requests. Default: all. */
  refuse(error: Error, matches: (wish: ExecutorRequest) => boolean = () => true): void {
    const refused = [...this.all].filter(({ wish }) => matches(wish));
    for (const waiter of refused) this.remove(waiter);
    for (const waiter of refused) waiter.applicant.refused(error);
  }

  #unlist(waiter: Waiter): void {
    const { flow = '' } = waiter;
    const others = this.flows.get(flow);
    if (others?.delete(waiter) === true && others.size === 0) this.flows.delete(flow);
  }

  #turnsOf(wish: ExecutorRequest): Turns<Waiter> {
    const kind = kindOf(wish);
    const known = this.#kinds.get(kind);
    if (known !== undefined) return known;
    const turns = new Turns<Waiter>();
    this.#kinds.set(kind, turns);
    return turns;
  }

  remove(waiter: Waiter): void {
    const id = this.#waiters.get(waiter);
    if (id === undefined) return;
    this.#unlist(waiter);
    this.#waiters.delete(waiter);
    this.#wishes = undefined;
    const kind = kindOf(waiter.wish);
    const turns = this.#kinds.get(kind);
    turns?.remove(id);
    // Queues for exclusive executors are kept, because they remember the order of clients.
    if (turns?.size === 0 && waiter.wish.isolation === 'shared') this.#kinds.delete(kind);
  }
}

function kindOf({ isolation, make, incarnation }: ExecutorRequest): string {
  return isolation === 'exclusive' ? `exclusive ${make}` : `shared ${make} ${incarnation}`;
}
