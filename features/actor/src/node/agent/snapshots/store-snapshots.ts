// Stores the snapshots of actors through a connector of the object store, such as Redis or S3, for the node option
// `snapshots`.

import { ClusterError } from '@muster/rexi';
import type { Connector, Reply } from '@muster/store';
import { openConnector } from '@muster/store';
import type { Snapshot, Snapshots } from './snapshots.ts';
import { refuseNewer } from './snapshots.ts';

/** The kind of a store connector with its options: `{ kind: 'redis', url: 'redis://…' }`. */
export interface SnapshotStore {
  readonly kind: string;
  readonly [option: string]: unknown;
}

/** A connector that finds objects by name. */
type Named = Connector & Required<Pick<Connector, 'keyFor' | 'set'>>;

/** Size of the header of version 1 in bytes, which contains the number of earlier snapshots. */
const headerBytes = 8;

/**
 * Keeps snapshots in a store that all nodes share, so that an actor can continue at any node. The store is opened on
 * first use, and again after an error.
 */
export class StoreSnapshots implements Snapshots {
  readonly #config: SnapshotStore;
  #connector: Promise<Named> | undefined;

  constructor(config: SnapshotStore) {
    this.#config = config;
  }

  /** @throws ClusterError `bad_options` for a store without names or durability; errors of the connector */
  open(): Promise<Named> {
    this.#connector ??= openNamed(this.#config).catch((error: unknown) => {
      this.#connector = undefined;
      throw error;
    });
    return this.#connector;
  }

  of(name: string): Snapshot {
    return new StoreSnapshot(name, () => this.open());
  }

  async close(): Promise<void> {
    await (await this.#connector?.catch(() => undefined))?.close();
  }
}

async function openNamed({ kind, ...options }: SnapshotStore): Promise<Named> {
  const connector = await openConnector({ name: 'snapshots', ...options, kind });
  if (isNamed(connector) && connector.capabilities.durable) return connector;
  await connector.close();
  const text = `A store of the kind "${kind}" cannot keep snapshots; use file, lmdb, redis, nats, postgres or s3.`;
  throw new ClusterError('bad_options', text, { detail: 'snapshots' });
}

function isNamed(connector: Connector): connector is Named {
  return connector.keyFor !== undefined && connector.set !== undefined;
}

/**
 * Alternates between two objects. A store guarantees complete objects, but not what readers see during a replacement.
 * So the older snapshot is replaced, and the newer one stays until that is complete.
 */
class StoreSnapshot implements Snapshot {
  readonly #objectNames: readonly [string, string];
  readonly #open: () => Promise<Named>;
  /** Number of snapshots so far. */
  #count = 0;

  constructor(name: string, open: () => Promise<Named>) {
    this.#objectNames = [`${name} 0`, `${name} 1`];
    this.#open = open;
  }

  async read(): Promise<Uint8Array | undefined> {
    const connector = await this.#open();
    const found = intact(await connector.getBatch(this.#objectNames.map((place) => connector.keyFor(place))));
    for (const bytes of found) refuseNewer(bytes);
    const [newest] = found.filter((bytes) => bytes !== undefined).toSorted((a, b) => countOf(b) - countOf(a));
    this.#count = newest === undefined ? 0 : countOf(newest);
    return newest?.subarray(headerBytes);
  }

  async write(snapshot: Uint8Array | undefined): Promise<void> {
    const connector = await this.#open();
    const next = this.#count + 1;
    const [older, newer] = [next, next + 1].map((count) => connector.keyFor(this.#objectNames[count % 2] as string));
    await connector.evict(older as string);
    if (snapshot === undefined) return connector.evict(newer as string);
    const bytes = Buffer.alloc(headerBytes + snapshot.length);
    bytes.writeDoubleBE(next);
    bytes.set(snapshot, headerBytes);
    await connector.set(older as string, bytes);
    this.#count = next;
  }
}

function countOf(bytes: Uint8Array): number {
  return Buffer.from(bytes.buffer, bytes.byteOffset, headerBytes).readDoubleBE();
}

/**
 * A power failure can damage the newest snapshot. The other one is then the last complete state. A snapshot that cannot be
 * reached could be the newer one, so it remains an error.
 */
function intact(replies: readonly Reply<Uint8Array | undefined>[]): (Uint8Array | undefined)[] {
  const found = replies.map((reply) => (reply.ok ? reply.value : undefined));
  for (const reply of replies) {
    const hasOther = found.some((bytes) => bytes !== undefined);
    if (!reply.ok && !(reply.error.code === 'corrupt' && hasOther)) throw reply.error;
  }
  return found;
}
