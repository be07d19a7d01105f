import type { Queue, QueueAddOptions } from 'p-queue';

/** The client and priority of a waiting job. */
export interface FairJobOptions extends QueueAddOptions {
  readonly client?: string;
}

/** The waiting jobs of a client with one priority, oldest first. */
interface ClientQueue<Item> {
  /** When the client was last served. The lowest number is next. */
  served: number;
  /** Whether the client was served recently. */
  known: boolean;
  readonly jobs: Map<string, Item>;
}

/** The next job and its position. */
interface Next<Item> {
  readonly priority: number;
  readonly client: string;
  readonly queue: ClientQueue<Item>;
  readonly id: string;
  readonly job: Item;
}

/** The clients that wait with one priority. */
class Round<Item> {
  readonly queues: Map<string, ClientQueue<Item>> = new Map();
  /** Number of these clients that were served recently. */
  known = 0;

  /** The client that was served longest ago. Among equal ones, the first in the queue. */
  get next(): [client: string, queue: ClientQueue<Item>] | undefined {
    let next: [string, ClientQueue<Item>] | undefined;
    for (const one of this.queues) if (next === undefined || one[1].served < next[1].served) next = one;
    return next;
  }
}

/**
 * A queue for jobs that wait for slots or executors. Higher priorities go first. Within a priority, clients are served
 * round robin, each with its oldest job. So a client with a full queue delays the single job of another client only by the
 * running jobs. A new client counts as served one round ago. If it counted as never served, a stream of new clients
 * could block the others forever.
 */
export class FairJobQueue<Item> implements Queue<Item, FairJobOptions> {
  readonly #rounds: Map<number, Round<Item>> = new Map();
  /** Number of waiting jobs per client. */
  readonly #waiting: Map<string, number> = new Map();
  /** When each client was served, latest last. Entries of more than a round ago are removed. */
  readonly #served: Map<string, number> = new Map();
  /** The client that was served last. */
  #latest: string | undefined;
  #servings = 0;
  /** Number of waiting jobs. */
  size = 0;

  /** Number of waiting jobs of this client. */
  waitingOf(client: string): number {
    return this.size === 0 ? 0 : (this.#waiting.get(client) ?? 0);
  }

  /** Whether a job with this priority waits. */
  has(priority: number): boolean {
    return this.#rounds.has(priority);
  }

  enqueue(job: Item, { id = '', client = '', priority = 0 }: Partial<FairJobOptions> = {}): void {
    const round = this.#rounds.get(priority) ?? new Round<Item>();
    this.#rounds.set(priority, round);
    const queue = round.queues.get(client) ?? this.#join(round, client);
    queue.jobs.set(id, job);
    this.#count(client, 1);
  }

  dequeue(): Item | undefined {
    const next = this.#next;
    if (next === undefined) return undefined;
    const { priority, client, queue, id, job } = next;
    this.served(client);
    queue.served = this.#servings;
    const round = this.#rounds.get(priority);
    if (round !== undefined && !queue.known) round.known += 1;
    queue.known = true;
    this.#leave(priority, client, id);
    return job;
  }

  /** Returns the next job without removing it. */
  peek(): Item | undefined {
    return this.#next?.job;
  }

  /** The client got a slot, with or without waiting. */
  served(client: string): void {
    this.#servings += 1;
    if (client !== this.#latest) this.#served.delete(client);
    this.#latest = client;
    this.#served.set(client, this.#servings);
    if (this.#served.size === 1) return;
    for (const [other, serving] of this.#served) {
      if (serving >= this.#servings - this.#waiting.size) return;
      this.#served.delete(other);
    }
  }

  remove(id: string): void {
    for (const [priority, { queues }] of this.#rounds)
      for (const [client, { jobs }] of queues) if (jobs.has(id)) return this.#leave(priority, client, id);
  }

  filter({ priority = 0 }: Readonly<Partial<FairJobOptions>>): Item[] {
    return [...(this.#rounds.get(priority)?.queues.values() ?? [])].flatMap(({ jobs }) => [...jobs.values()]);
  }

  setPriority(id: string, priority: number): void {
    for (const { queues } of this.#rounds.values()) {
      for (const [client, { jobs }] of queues) {
        const job = jobs.get(id);
        if (job === undefined) continue;
        this.remove(id);
        return this.enqueue(job, { id, client, priority });
      }
    }
  }

  get #next(): Next<Item> | undefined {
    const [only] = this.#rounds.keys();
    if (only === undefined) return undefined;
    const priority = this.#rounds.size === 1 ? only : Math.max(...this.#rounds.keys());
    const [client, queue] = this.#rounds.get(priority)?.next ?? [];
    if (client === undefined || queue === undefined) return undefined;
    const [id, job] = queue.jobs.entries().next().value as [string, Item];
    return { priority, client, queue, id, job };
  }

  #join(round: Round<Item>, client: string): ClientQueue<Item> {
    const roundAgo = this.#servings - round.known;
    const last = this.#served.get(client) ?? -Infinity;
    const queue: ClientQueue<Item> = { served: Math.max(last, roundAgo), known: last >= roundAgo, jobs: new Map() };
    if (queue.known) round.known += 1;
    round.queues.set(client, queue);
    return queue;
  }

  #leave(priority: number, client: string, id: string): void {
    const round = this.#rounds.get(priority);
    const queue = round?.queues.get(client);
    if (round === undefined || queue?.jobs.delete(id) !== true) return;
    this.#count(client, -1);
    if (queue.jobs.size > 0) return;
    round.queues.delete(client);
    if (queue.known) round.known -= 1;
    if (round.queues.size === 0) this.#rounds.delete(priority);
  }

  #count(client: string, more: 1 | -1): void {
    const count = (this.#waiting.get(client) ?? 0) + more;
    if (count === 0) this.#waiting.delete(client);
    else this.#waiting.set(client, count);
    this.size += more;
  }
}
