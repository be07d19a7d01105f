import type { Log, LogStore, LogStoreConfig } from '@muster/log';
import { openLogs } from '@muster/log';
import { GivenLogs } from './given-logs.ts';

/** The logs of a node's durable actors. The store is opened on first use, and again after an error. */
export class ActorLogs {
  /** The node's ID. */
  readonly node: string;
  readonly #config: LogStoreConfig | LogStore;
  #store: Promise<LogStore> | undefined;
  #own: GivenLogs | undefined;

  constructor(node: string, config: LogStoreConfig | LogStore) {
    this.node = node;
    this.#config = config;
  }

  /** @throws ClusterError `bad_options`, LogError `unavailable` */
  async of(actor: string): Promise<Log> {
    return (await this.#open()).open(actor);
  }

  /** Logs that are this node's alone; undefined: all nodes share them. */
  async own(): Promise<GivenLogs | undefined> {
    const store = await this.#open();
    return store.reach === 'network' ? undefined : (this.#own ??= new GivenLogs(store, this.node));
  }

  /**
   * Whether the actor can start here: its log is on this node, or in a store that all nodes share. With a local store,
   * a node never creates a log by itself, because another node may have it.
   */
  async has(actor: string): Promise<boolean> {
    const own = await this.own();
    return own === undefined || (await own.holding(actor)) === 'here';
  }

  async close(): Promise<void> {
    await (await this.#store?.catch(() => undefined))?.close();
  }

  #open(): Promise<LogStore> {
    this.#store ??= this.#opened().catch((error: unknown) => {
      this.#store = undefined;
      throw error;
    });
    return this.#store;
  }

  async #opened(): Promise<LogStore> {
    return 'kind' in this.#config ? openLogs(this.#config) : this.#config;
  }
}
