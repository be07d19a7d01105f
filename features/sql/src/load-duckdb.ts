// Loads the optional package `@duckdb/node-api`, and has the settings that keep DuckDB from deadlocking or hoarding memory.
import { createRequire } from 'node:module';
import type * as Api from '@duckdb/node-api';
import { importPeer } from '@muster/backends';
import { badOptions } from '@muster/base';

/** By default, DuckDB keeps up to 512 MiB that it has freed, and the next job of the process adds its own to that. */
const freesSoon = { allocator_bulk_deallocation_flush_threshold: '16MB' };

/**
 * DuckDB 2.0 deadlocks if a COPY fails or is interrupted while a background thread writes its file (duckdb/duckdb#27398). Without those
 * threads, scans must read for themselves too: a recursive query would wait for a read that nobody runs.
 */
const synchronous = { async_threads: '0', debug_physical_table_scan_execution_strategy: 'SYNCHRONOUS' };

/** The settings of each DuckDB that may write the rows of a shard or an exchange. Other versions may not know a debug setting. */
export function settingsForWriting(api: Pick<typeof Api, 'version'>): Readonly<Record<string, string>> {
  return { ...freesSoon, ...(api.version().startsWith('v2.0.') && synchronous) };
}

/**
 * Loads `@duckdb/node-api`. No file with public types may export this, since they would then need the optional package.
 */
export async function load(): Promise<typeof Api> {
  const api = required() ?? (await importPeer('duckdb adapter', '@duckdb/node-api', () => import('@duckdb/node-api')));
  if (!/^v[01]\./.test(api.version())) return api;
  throw badOptions(`The duckdb adapter needs @duckdb/node-api 2; got DuckDB ${api.version()}.`);
}

/**
 * Loads the package with `require`, which is twice as fast as `import`: Node need not scan it for exports. Returns
 * undefined if that fails, as it does in some bundles.
 */
function required(): typeof Api | undefined {
  try {
    return { ...(createRequire(import.meta.url)('@duckdb/node-api') as typeof Api) };
  } catch {
    return undefined;
  }
}
