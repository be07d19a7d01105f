// Detects queues that were removed from the jobs module but still have a log, so that the node can warn of their jobs.
import { aboutFormerQueue } from '@muster/rexi';
import type { ActorLogs } from '@muster/actor/node';
import { newestOf, withLog } from '@muster/actor/node';
import type { Log } from '@muster/worker/extension';

/** A log of this name says that a renamed queue has handed over all its jobs. */
const markOf = (queue: string): string => `/emptied/${queue}`;

/** Finds the queues that have a log, and that the jobs module no longer has. */
export class FormerQueues {
  names: readonly string[] = [];
  readonly #logs: ActorLogs;
  readonly #log: Log;
  readonly #told: Set<string> = new Set();
  readonly #marked: Map<string, boolean> = new Map();
  /** The queues that the module lacks, each with the position at which its lease was last seen. */
  #found: Map<string, number | undefined> = new Map();

  constructor(logs: ActorLogs, log: Log) {
    this.#logs = logs;
    this.#log = log;
  }

  /** `kinds`: the actors of the module, among which are its `queues`. @throws if the store fails */
  async search(kinds: ReadonlySet<string | undefined>, queues: readonly string[]): Promise<void> {
    const logs = this.#logs;
    if (logs.isUnused || !logs.lasts) return;
    // A shared store that this node has no use for is left alone.
    if (queues.length === 0 && (await logs.isNew())) return;
    const store = await logs.store();
    const all = (await store.list?.('')) ?? [];
    // The name is in use again. If it is still a renamed one, the runner's next report restores the mark.
    for (const queue of queues)
      if (all.includes(markOf(queue)) && !this.#marked.has(queue))
        await store.remove(markOf(queue)).then(() => this.#marked.delete(queue));
    const names: string[] = [];
    for (const name of all.flatMap((log) => /^([^/]+)\/queue$/.exec(log)?.[1] ?? []))
      if (!kinds.has(name) && !all.includes(markOf(name)) && (await logs.holding(`${name}/queue`)) === 'here')
        names.push(name);
    this.#found = new Map(names.map((name) => [name, undefined]));
    if (this.mayChange) await this.review();
    else this.names = names;
  }

  /** Whether `review` should be called now and then. */
  get mayChange(): boolean {
    return this.#logs.isShared && this.#found.size > 0;
  }

  /**
   * Leaves out the queues whose lease is being renewed: another service on the same store runs them. @throws if the
   * store fails
   */
  async review(): Promise<void> {
    const [found, store] = [this.#found, await this.#logs.store()];
    const names: string[] = [];
    for (const [name, seen] of found) {
      const claim = await withLog(store, `/owner/${name}`, newestOf);
      const isReleased = claim === undefined || Buffer.from(claim.value).toString() === 'null';
      if (seen === undefined ? isReleased : seen === claim?.position) names.push(name);
      found.set(name, claim?.position);
    }
    if (found === this.#found) this.names = names;
  }

  /** Warns once of each former queue. `known`: the queues of other nodes, which are skipped. */
  tell(known: readonly string[]): void {
    for (const queue of this.names) {
      if (known.includes(queue) || this.#told.has(queue)) continue;
      this.#told.add(queue);
      this.#log.write('warn', 'a queue was renamed or removed', { queue, why: aboutFormerQueue(queue) });
    }
  }

  /** Takes the runner's report about renamed queues. */
  note(renamed: ReadonlyMap<string, boolean>): void {
    for (const queue of this.#marked.keys()) if (!renamed.has(queue)) this.#marked.delete(queue);
    for (const [queue, isEmpty] of renamed) {
      if (this.#marked.get(queue) === isEmpty || this.#logs.isUnused) continue;
      this.#marked.set(queue, isEmpty);
      this.#logs.locks.take(markOf(queue), () => this.#mark(queue, isEmpty)).catch(() => this.#marked.delete(queue));
    }
  }

  async #mark(queue: string, isEmpty: boolean): Promise<void> {
    const store = await this.#logs.store();
    if (!isEmpty) return store.remove(markOf(queue));
    const mark = store.open(markOf(queue));
    await mark.append([Uint8Array.of(1)]).finally(() => mark.close());
    this.#log.write('info', 'a renamed queue has handed over all its jobs', { queue });
  }
}
