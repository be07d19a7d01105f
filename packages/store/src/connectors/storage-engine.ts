// `StorageEngine`: a batch-only view of any connector, for other storage packages.

import type { ConnectorSeams } from '../backend/backend-connector.ts';
import type { CallOptions, Connector, ObjectStat, PutOptions, Reply } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { openConnector } from './open-connector.ts';
import { settleEach } from '../backend/backend.ts';

/**
 * Reads and writes many values by key, as a basis for other storage packages. Each call returns a result for each item,
 * in order, and a failed one does not affect the others. A call only rejects if it was refused or ended early
 * (`closed`, `cancelled`, `timeout`).
 */
export interface StorageEngine {
  putMany(objects: readonly Uint8Array[], options?: PutOptions): Promise<Reply<string>[]>;
  getMany(keys: readonly string[], options?: CallOptions): Promise<Reply<Uint8Array | undefined>[]>;
  /** A missing key is not an error. */
  deleteMany(keys: readonly string[], options?: CallOptions): Promise<Reply<void>[]>;
  stat(keys: readonly string[], options?: CallOptions): Promise<Reply<ObjectStat | undefined>[]>;
  /** Closes the connector. Deletes no shared data. May be called twice. */
  close(): Promise<void>;
}

/**
 * Opens an engine with any connector, by kind and options.
 * @throws ClusterError `bad_options` for an unknown kind; errors of the connector
 */
export async function openEngine(
  kind: string,
  options: Readonly<Record<string, unknown>> = {},
  seams: ConnectorSeams = {},
): Promise<StorageEngine> {
  return engineOver(await openConnector({ name: kind, ...options, kind }, seams));
}

/** Creates an engine for a connector, which is closed with it. */
export function engineOver(connector: Connector): StorageEngine {
  return {
    putMany: (objects, options) => connector.putBatch(objects, options),
    getMany: (keys, options) => connector.getBatch(keys, options),
    deleteMany: (keys, options) => eachKey(keys, (key) => connector.evict(key, options)),
    stat: (keys, options) => eachKey(keys, (key) => connector.stat(key, options)),
    close: () => connector.close(),
  };
}

/** Maximum number of simultaneous calls for single keys. */
const width = 64;

async function eachKey<T>(keys: readonly string[], work: (key: string) => Promise<T>): Promise<Reply<T>[]> {
  const outcomes = await settleEach(keys, width, work);
  return outcomes.map((outcome) => {
    if (outcome.status === 'fulfilled') return { ok: true, value: outcome.value };
    const error = asStoreError(outcome.reason);
    if (error.code === 'closed' || error.code === 'cancelled' || error.code === 'timeout') throw error;
    return { ok: false, error };
  });
}

function asStoreError(error: unknown): StoreError {
  return error instanceof StoreError ? error : new StoreError('lost', { cause: error });
}
