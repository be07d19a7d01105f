// Moves a queue's large arguments and results out of its log into the configured store, and reads and removes them.
import { systemEntropy } from '@muster/base';
import type { Connector, ConnectorConfig } from '@muster/store';
import { openConnector } from '@muster/store';
import { inlineBytes, type Refusal } from '../protocol.ts';
import type { QueueOwner } from '../state/queue-owner.ts';
import type { Value } from '../state/facts.ts';
import { valueOf, type Kept } from '../state/job.ts';
import type { Table } from '../state/table.ts';

export interface LargeValuesOptions {
  readonly store: Omit<ConnectorConfig, 'name'> | undefined;
  readonly table: Table;
  readonly owner: QueueOwner;
  /** Resolves when the log has all facts, and this activation of the queue is still the newest. */
  readonly saved: () => Promise<void>;
  readonly warn: (text: string) => void;
}

/** Milliseconds for one call of the store. A client waits longer for its answer. */
const timeout = 8_000;
const maxEvicted = 64;

/**
 * Keeps large arguments and results in the queue's store. The log names each key before its value is stored and until it is removed, so no crash
 * leaves one behind.
 */
export class LargeValues {
  readonly #options: LargeValuesOptions;
  #connector: Promise<Connector> | undefined;
  /** Keys whose job has not reached the table yet. */
  readonly #pending: Set<string> = new Set();

  constructor(options: LargeValuesOptions) {
    this.#options = options;
  }

  wants(value: Value): value is Uint8Array {
    return this.#options.store !== undefined && typeof value !== 'string' && value.length > inlineBytes;
  }

  /** Calls `use` with keys in place of large values. One that cannot be stored stays in the log, which loses nothing. */
  async storing<T>(values: readonly Value[], use: (values: readonly Value[]) => T): Promise<T> {
    const keys: string[] = [];
    try {
      return use(await Promise.all(values.map(async (value) => (this.wants(value) ? this.#put(value, keys) : value))));
    } finally {
      for (const key of keys) this.#pending.delete(key);
    }
  }

  async #put(bytes: Uint8Array, keys: string[]): Promise<Value> {
    const { owner, saved, warn } = this.#options;
    const announce = async (key: string): Promise<void> => {
      keys.push(key);
      this.#pending.add(key);
      owner.note(['storing', key]);
      await saved();
    };
    try {
      return await (await this.#open()).put(bytes, { timeout, announce });
    } catch (error) {
      warn(`A large value stays in the queue's log, because its store fails: ${(error as Error).message}`);
      return bytes;
    }
  }

  /** Reads a value from memory, from the log or from the store. */
  async read(kept: Kept): Promise<Uint8Array | Refusal> {
    try {
      const value = typeof kept === 'string' ? valueOf(kept) : await kept.read();
      if (typeof value !== 'string') return value;
      const bytes = await (await this.#open()).get(value, { timeout });
      return bytes ?? { refused: 'lost', detail: value };
    } catch (error) {
      this.#options.warn(`A large value cannot be read, because its store fails: ${(error as Error).message}`);
      return { refused: 'storage', detail: (error as Error).message };
    }
  }

  /** Removes some values that no job has any more. Returns whether there may be more. A failure waits for the next time. */
  async sweep(): Promise<boolean> {
    const { store, table, owner, saved } = this.#options;
    const keys = [...table.loose].filter((key) => !this.#pending.has(key)).slice(0, maxEvicted);
    if (store === undefined || keys.length === 0) return false;
    try {
      await saved();
      const connector = await this.#open();
      await Promise.all(keys.map(async (key) => connector.evict(key, { timeout })));
    } catch {
      return false;
    }
    owner.note(['evicted', keys]);
    return true;
  }

  async close(): Promise<void> {
    await (await this.#connector?.catch(() => undefined))?.close();
  }

  #open(): Promise<Connector> {
    this.#connector ??= openLasting(this.#options.store).catch((error: unknown) => {
      this.#connector = undefined;
      throw error;
    });
    return this.#connector;
  }
}

async function openLasting(store: LargeValuesOptions['store']): Promise<Connector> {
  if (store === undefined) throw new Error('the value is in a store, and the queue no longer has the option "store"');
  const config = { name: 'queue', ...store };
  const connector = await openConnector(config as ConnectorConfig, { entropy: systemEntropy });
  if (connector.capabilities.durable) return connector;
  await connector.close();
  throw new Error(`a store of the kind "${String(store['kind'])}" loses its values in a restart; use one that lasts`);
}
