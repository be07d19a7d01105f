import type { Queue, QueueAddOptions } from 'p-queue';

/** The client and priority of a waiting job. */
export interface TurnOptions extends QueueAddOptions {
  readonly client?: string;
}

/** The waiting jobs of a client with one priority, oldest first. */
interface Line<Item> {
  /** The last turn of the client. The lowest number is next. */
  served: number;
  /** Whether the client had a turn recently. */
  known: boolean;
  readonly jobs: Map<string, Item>;
}

/** The next job and its position. */
interface Next<Item> {
  readonly priority: number;
  readonly client: string;
  readonly line: Line<Item>;
  readonly id: string;
  readonly run: Item;
}

/** The clients that wait with one priority. */
class Round<Item> {
  readonly lines: Map<string, Line<Item>> = new Map();
  /** Number of these clients that had a turn recently. */
  known = 0;

  /** The client whose last turn was longest ago. Among equal ones, the first in the queue. */
  get next(): [client: string, line: Line<Item>] | undefined {
    let next: [string, Line<Item>] | undefined;
    for (const one of this.lines) if (next === undefined || one[1].served < next[1].served) next = one;
    return next;
  }
}

/**
 * The order of jobs that wait for slots or executors. Higher priorities go first. Within a priority, clients take
 * turns, each with its oldest job. So a client with a full queue delays the single job of another client only by the
 * running jobs. A new client counts as served one round ago. If it counted as never served, a stream of new clients
 * could block the others forever.
 */
export class Turns<Item> implements Queue<Item, TurnOptions> {
  readonly #rounds: Map<number, Round<Item>> = new Map();
  /** Number of waiting jobs per client. */
  readonly #waiting: Map<string, number> = new Map();
  /** The recent turns of clients, latest last. Turns of more than a round ago are removed. */
  readonly #served: Map<string, number> = new Map();
  /** The client of the latest turn. */
  #latest: string | undefined;
  #turn = 0;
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

  enqueue(run: Item, { id = '', client = '', priority = 0 }: Partial<TurnOptions> = {}): void {
    const round = this.#rounds.get(priority) ?? new Round<Item>();
    this.#rounds.set(priority, round);
    const line = round.lines.get(client) ?? this.#join(round, client);
    line.jobs.set(id, run);
    this.#count(client, 1);
  }

  dequeue(): Item | undefined {
    const next = this.#next;
    if (next === undefined) return undefined;
    const { priority, client, line, id, run } = next;
    this.served(client);
    line.served = this.#turn;
    const round = this.#rounds.get(priority);
    if (round !== undefined && !line.known) round.known += 1;
    line.known = true;
    this.#leave(priority, client, id);
    return run;
  }

  /** Returns the next job without removing it. */
  peek(): Item | undefined {
    return this.#next?.run;
  }

  /** The client got a slot, with or without waiting. */
  served(client: string): void {
    this.#turn += 1;
    if (client !== this.#latest) this.#served.delete(client);
    this.#latest = client;
    this.#served.set(client, this.#turn);
    if (this.#served.size === 1) return;
    for (const [other, turn] of this.#served) {
      if (turn >= this.#turn - this.#waiting.size) return;
      this.#served.delete(other);
    }
  }

  remove(id: string): void {
    for (const [priority, { lines }] of this.#rounds)
      for (const [client, { jobs }] of lines) if (jobs.has(id)) return this.#leave(priority, client, id);
  }

  filter({ priority = 0 }: Readonly<Partial<TurnOptions>>): Item[] {
    return [...(this.#rounds.get(priority)?.lines.values() ?? [])].flatMap(({ jobs }) => [...jobs.values()]);
  }

  setPriority(id: string, priority: number): void {
    for (const { lines } of this.#rounds.values()) {
      for (const [client, { jobs }] of lines) {
        const run = jobs.get(id);
        if (run === undefined) continue;
        this.remove(id);
        return this.enqueue(run, { id, client, priority });
      }
    }
  }

  get #next(): Next<Item> | undefined {
    const [only] = this.#rounds.keys();
    if (only === undefined) return undefined;
    const priority = this.#rounds.size === 1 ? only : Math.max(...this.#rounds.keys());
    const [client, line] = this.#rounds.get(priority)?.next ?? [];
    if (client === undefined || line === undefined) return undefined;
    const [id, run] = line.jobs.entries().next().value as [string, Item];
    return { priority, client, line, id, run };
  }

  #join(round: Round<Item>, client: string): Line<Item> {
    const roundAgo = this.#turn - round.known;
    const last = this.#served.get(client) ?? -Infinity;
    const line: Line<Item> = { served: Math.max(last, roundAgo), known: last >= roundAgo, jobs: new Map() };
    if (line.known) round.known += 1;
    round.lines.set(client, line);
    return line;
  }

  #leave(priority: number, client: string, id: string): void {
    const round = this.#rounds.get(priority);
    const line = round?.lines.get(client);
    if (round === undefined || line?.jobs.delete(id) !== true) return;
    this.#count(client, -1);
    if (line.jobs.size > 0) return;
    round.lines.delete(client);
    if (line.known) round.known -= 1;
    if (round.lines.size === 0) this.#rounds.delete(priority);
  }

  #count(client: string, more: 1 | -1): void {
    const count = (this.#waiting.get(client) ?? 0) + more;
    if (count === 0) this.#waiting.delete(client);
    else this.#waiting.set(client, count);
    this.size += more;
  }
}
