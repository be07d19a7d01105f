import { Turns } from './turns.ts';
import type { Executor } from '../contract/executor.ts';
import type { ExecutorRequest } from './slots.ts';

interface Waiter {
  readonly id: string;
  readonly wish: ExecutorRequest;
  resolve(executor: Executor): void;
  reject(error: Error): void;
}

/**
 * Requests that wait for an executor. Each one is served, refused or withdrawn once. Among equal requests, clients take
 * turns like in a lane, because a lane can have more slots than there are executors.
 */
export class Waiters {
  readonly #waiters: Set<Waiter> = new Set();
  /** Grouped by kind. If one request cannot be served, the others of its kind cannot either. */
  readonly #kinds: Map<string, Turns<Waiter>> = new Map();
  /** Cached until a request is added or removed. */
  #wishes: readonly ExecutorRequest[] | undefined;
  #ids = 0;

  get size(): number {
    return this.#waiters.size;
  }

  get wishes(): readonly ExecutorRequest[] {
    return (this.#wishes ??= Array.from(this.#waiters, ({ wish }) => wish));
  }

  /** An abort of `signal` withdraws the request, and the promise rejects with its reason. */
  add(wish: ExecutorRequest, signal?: AbortSignal): Promise<Executor> {
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    return new Promise<Executor>((resolve, reject) => {
      const withdraw = (): void => {
        this.#remove(waiter);
        reject(signal?.reason as Error);
      };
      const stopListening = (): void => signal?.removeEventListener('abort', withdraw);
      const waiter: Waiter = {
        id: String((this.#ids += 1)),
        wish,
        resolve: (executor) => (stopListening(), resolve(executor)),
        reject: (error) => (stopListening(), reject(error)),
      };
      signal?.addEventListener('abort', withdraw, { once: true });
      this.#waiters.add(waiter);
      this.#turnsOf(wish).enqueue(waiter, { id: waiter.id, client: wish.incarnation });
      this.#wishes = undefined;
    });
  }

  /** A request was served without waiting. */
  served(wish: ExecutorRequest): void {
    if (wish.isolation === 'exclusive') this.#turnsOf(wish).served(wish.incarnation);
  }

  /** Serves requests while `give` returns executors, one of each kind in turn. */
  serve(give: (wish: ExecutorRequest) => Executor | undefined): void {
    const open = new Set(this.#kinds.values());
    while (open.size > 0) {
      for (const turns of open) {
        const waiter = turns.peek();
        const executor = waiter && give(waiter.wish);
        if (waiter === undefined || executor === undefined) {
          open.delete(turns);
          continue;
        }
        turns.dequeue();
        this.#remove(waiter);
        waiter.resolve(executor);
      }
    }
  }

  /** Refuses matching requests. Default: all. */
  refuse(error: Error, matches: (wish: ExecutorRequest) => boolean = () => true): void {
    const refused = [...this.#waiters].filter(({ wish }) => matches(wish));
    for (const waiter of refused) this.#remove(waiter);
    for (const waiter of refused) waiter.reject(error);
  }

  #turnsOf(wish: ExecutorRequest): Turns<Waiter> {
    const kind = kindOf(wish);
    const known = this.#kinds.get(kind);
    if (known !== undefined) return known;
    const turns = new Turns<Waiter>();
    this.#kinds.set(kind, turns);
    return turns;
  }

  #remove(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#wishes = undefined;
    const kind = kindOf(waiter.wish);
    const turns = this.#kinds.get(kind);
    turns?.remove(waiter.id);
    // Queues for exclusive executors are kept, because they remember the order of clients.
    if (turns?.size === 0 && waiter.wish.isolation === 'shared') this.#kinds.delete(kind);
  }
}

function kindOf({ isolation, make, incarnation }: ExecutorRequest): string {
  return isolation === 'exclusive' ? `exclusive ${make}` : `shared ${make} ${incarnation}`;
}
