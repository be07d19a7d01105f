import type { Cluster } from 'muster';
import { ClusterError } from '@muster/rexi';
import { setTimeout as pause } from 'node:timers/promises';

/** Messages to one actor. It returns all of them each time. */
const most = 500;
const options = { timeout: 30_000 };

/** What one actor was sent, by the number of the message. */
interface Sent {
  readonly key: string;
  readonly acknowledged: Set<number>;
  readonly failed: Set<number>;
}

/**
 * Callers who send numbered messages to durable actors while nodes are replaced. A `ledger` adds texts as well, so its sum is
 * a list of the messages that it has handled.
 */
export class Counted {
  readonly #cluster: Cluster;
  readonly #all: Sent[] = [];
  readonly #callers: readonly Promise<void>[];
  readonly #end: AbortController = new AbortController();

  /** `between`: milliseconds from an answer to the next message. The nodes have other work, too. */
  constructor(cluster: Cluster, callers: number, between: number) {
    this.#cluster = cluster;
    this.#callers = Array.from({ length: callers }, (_, caller) => this.#call(caller, between));
  }

  /** Messages that were answered so far. */
  get acknowledged(): number {
    return this.#all.reduce((sum, sent) => sum + sent.acknowledged.size, 0);
  }

  /** Ends the callers. `wrong`: a line for each message that ran twice, out of order, or not although it was acknowledged. */
  async stop(): Promise<{ readonly acknowledged: number; readonly failed: number; readonly wrong: readonly string[] }> {
    this.#end.abort();
    await Promise.all(this.#callers);
    const wrong = await Promise.all(this.#all.map((sent) => this.#check(sent)));
    const failed = this.#all.reduce((sum, sent) => sum + sent.failed.size, 0);
    return { acknowledged: this.acknowledged, failed, wrong: wrong.flat() };
  }

  async #call(caller: number, between: number): Promise<void> {
    const { signal } = this.#end;
    for (let life = 0; !signal.aborted; life += 1) {
      const sent: Sent = { key: `counted ${caller} ${life}`, acknowledged: new Set(), failed: new Set() };
      this.#all.push(sent);
      const actor = this.#cluster.actor('ledger', sent.key);
      for (let n = 1; n <= most && !signal.aborted; n += 1) {
        try {
          await actor.call('add', ` ${n}`, options);
          sent.acknowledged.add(n);
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error;
          sent.failed.add(n);
        }
        await pause(between);
      }
    }
  }

  async #check({ key, acknowledged, failed }: Sent): Promise<readonly string[]> {
    const sum = String(await this.#cluster.actor('ledger', key).call('read', undefined, options));
    const handled = sum.split(' ').slice(1).map(Number);
    const repeated = handled.filter((n, at) => at > 0 && n <= (handled[at - 1] as number));
    const lost = [...acknowledged].filter((n) => !handled.includes(n));
    const unknown = handled.filter((n) => !acknowledged.has(n) && !failed.has(n));
    const told = { 'ran again': repeated, 'were acknowledged and are lost': lost, 'were never sent': unknown };
    return Object.entries(told).flatMap(([what, numbers]) =>
      numbers.length === 0 ? [] : [`${key}: messages ${numbers.join()} ${what}`],
    );
  }
}
