// @ts-check
import { Cluster } from 'muster';
import { query, sql } from 'muster/sql';
import { sideOf } from '../harness/sales.mjs';
import { scratch } from './cluster.mjs';

/** @param {{ directory: string }} options */
export async function client({ directory }) {
  const cluster = await Cluster.start(new URL('../jobs/files.mjs', import.meta.url), { directory, dataDir: scratch() });
  return sideOf(
    (text) => query(cluster, sql.raw(text)).toArray(),
    () => cluster.close(),
  );
}
