// The stores and topics that `muster-differ` programs use: real ones, and their models in plain JavaScript.
import type { ConnectorConfig } from '@muster/store';
import { openStore, Owners, type Store } from '@muster/store';
import { join } from 'node:path';
import { copyOf } from './copy.ts';
import type { Channel, ProgramStores, Shelf } from './world.ts';

/** The result for a missing object. Not every connector can distinguish dropped objects from unknown keys. */
const absent = 'nothing is there';

/** Real stores. Each is opened when a program first needs it. */
export class Stores implements ProgramStores, AsyncDisposable {
  readonly #dir: string;
  readonly #server: { readonly server: string; readonly secret: string };
  readonly #open: Map<string, Promise<Store>> = new Map();

  constructor(dir: string, server: { readonly server: string; readonly secret: string }) {
    this.#dir = dir;
    this.#server = server;
  }

  async shelf(kind: 'memory' | 'file' | 'server'): Promise<Shelf> {
    const store = await this.#store(kind);
    return {
      put: async (value) => (await store.put(value)).key,
      get: (key) => store.get(key, { default: absent }),
      exists: (key) => store.exists(key),
      drop: (key) => store.drop(key),
    };
  }

  async channel(batch: number): Promise<Channel> {
    const owners = new Owners(await this.#store('server'));
    const topic = await owners.topic<unknown>({ batch });
    return {
      send: (value) => topic.send(value),
      close: () => topic.close(),
      follow: () => owners.follow(topic.key),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const store of this.#open.values()) await (await store).close();
  }

  #store(kind: 'memory' | 'file' | 'server'): Promise<Store> {
    const name = `differ-${kind}`;
    const connectors: Record<typeof kind, ConnectorConfig> = {
      memory: { kind, name: kind },
      file: { kind, name: kind, directory: join(this.#dir, 'shelf') },
      server: { kind, name: kind, ...this.#server },
    };
    const found = this.#open.get(kind) ?? openStore({ name, connector: connectors[kind] });
    this.#open.set(kind, found);
    return found;
  }
}

/** Plain JavaScript instead of stores: a Map and a list. */
export class ModelStores implements ProgramStores {
  async shelf(): Promise<Shelf> {
    const all = new Map<string, unknown>();
    let keys = 0;
    return {
      put: async (value) => {
        all.set(String((keys += 1)), copyOf(value));
        return String(keys);
      },
      get: async (key) => {
        return all.has(key) ? copyOf(all.get(key)) : absent;
      },
      exists: async (key) => all.has(key),
      drop: async (key) => void all.delete(key),
    };
  }

  async channel(): Promise<Channel> {
    return new PlainChannel();
  }
}

/** A list of values. Every reader starts at its beginning. */
class PlainChannel implements Channel {
  readonly #all: unknown[] = [];
  #isOver = false;
  #waiting: (() => void)[] = [];

  async send(value: unknown): Promise<void> {
    this.#all.push(copyOf(value));
    this.#wake();
  }

  async close(): Promise<void> {
    this.#isOver = true;
    this.#wake();
  }

  async *follow(): AsyncGenerator<unknown> {
    for (let at = 0; ; at += 1) {
      while (at === this.#all.length) {
        if (this.#isOver) return;
        await new Promise<void>((resolve) => this.#waiting.push(resolve));
      }
      yield this.#all[at];
    }
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}
