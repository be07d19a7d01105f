import { createRequire } from 'node:module';
import type * as Api from '@duckdb/node-api';
import { importPeer } from '@muster/backends';
import { badOptions } from '@muster/base';

/** No file with public types may export this, since they would then need the optional package. */
export async function load(): Promise<typeof Api> {
  const api = await importPeer('duckdb adapter', '@duckdb/node-api', read);
  if (!/^v[01]\./.test(api.version())) return api;
  throw badOptions(`The duckdb adapter needs @duckdb/node-api 2; got DuckDB ${api.version()}.`);
}

/** An import takes twice as long, since Node first searches the package's files for their exports. But only that works in every bundle. */
async function read(): Promise<typeof Api> {
  try {
    return { ...(createRequire(import.meta.url)('@duckdb/node-api') as typeof Api) };
  } catch {
    return import('@duckdb/node-api');
  }
}
