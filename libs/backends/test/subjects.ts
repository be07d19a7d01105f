import type { Subject } from './fault-suite.ts';

// The three features, by the little that is used of them: this package lies below theirs.

interface Connector {
  put(bytes: Uint8Array): Promise<string>;
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

interface LogStore {
  open(name: string): {
    append(values: readonly Uint8Array[]): Promise<number>;
    read(): AsyncIterable<{ readonly value: Uint8Array }>;
  };
  close(): Promise<void>;
}

interface Delivery {
  readonly bytes: Uint8Array;
  readonly position: string;
  readonly attempt: number;
}

interface Subscription {
  read(max: number): Promise<readonly Delivery[] | undefined>;
  acknowledge?(deliveries: readonly Delivery[]): Promise<unknown>;
}

interface Message {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly hasObject: boolean;
}

interface Events {
  open(topic: string, settings: { readonly groups: readonly string[] }): Promise<void>;
  publish(topic: string, messages: readonly Message[], options: { producer: string }): Promise<readonly unknown[]>;
  subscribe(topic: string, options: { readonly group: string }): Promise<Subscription>;
  close(): Promise<void>;
}

/** Milliseconds for which a reader of events waits for those that it expects. */
const timeLimit = 20_000;

function item(n: number, size: number): Uint8Array {
  const bytes = Buffer.alloc(size);
  bytes.writeUInt32BE(n);
  return bytes;
}

function numberOf(bytes: Uint8Array): number {
  return Buffer.from(bytes).readUInt32BE();
}

/** `size`: bytes of each item. */
export function connectorSubject(connector: Connector, size = 16): Subject {
  const keys = new Map<number, string>();
  return {
    write: async (n) => keys.set(n, await connector.put(item(n, size))),
    async read(expected) {
      const found = await Promise.all(expected.map((n) => connector.get(keys.get(n) ?? '')));
      return found.flatMap((bytes) => (bytes ? [numberOf(bytes)] : []));
    },
    close: () => connector.close(),
  };
}

export function logSubject(store: LogStore, size = 16): Subject {
  const log = store.open('faults');
  return {
    write: (n) => log.append([item(n, size)]),
    async read() {
      const found: number[] = [];
      for await (const { value } of log.read()) found.push(numberOf(value));
      return found;
    },
    close: () => store.close(),
  };
}

/** Its consumer begins with the first `read`, and then lives through all faults. */
export async function eventsSubject(events: Events, size = 16): Promise<Subject> {
  const [topic, group] = ['faults', 'readers'];
  const got = new Set<number>();
  let failure: unknown;
  let reader: Subscription | undefined;
  const consume = async (from: Subscription): Promise<void> => {
    for (let found = await from.read(100); found !== undefined; found = await from.read(100)) {
      for (const { bytes } of found) got.add(numberOf(bytes));
      await from.acknowledge?.(found);
    }
  };
  await events.open(topic, { groups: [group] }).catch(async (error: unknown) => {
    await events.close();
    throw error;
  });
  return {
    async write(n) {
      const message = { number: n, bytes: item(n, size), hasObject: false };
      const unread = await events.publish(topic, [message], { producer: 'one' });
      if (unread.length === 0) return;
      await events.open(topic, { groups: [group] });
      throw new Error('The server has forgotten the group.');
    },
    async read(expected) {
      if (reader === undefined) {
        reader = await events.subscribe(topic, { group });
        consume(reader).catch((error: unknown) => (failure = error));
      }
      // Events that still arrive are not lost, however slow the machine is.
      let [end, count] = [Date.now() + timeLimit, got.size];
      while (Date.now() < end && !expected.every((n) => got.has(n))) {
        if (failure !== undefined) throw failure;
        if (got.size > count) [end, count] = [Date.now() + timeLimit, got.size];
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
      return [...got];
    },
    close: () => events.close(),
  };
}
