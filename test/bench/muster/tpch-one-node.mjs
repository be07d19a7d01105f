// @ts-check
import { Cluster } from 'muster';
import { query, sql } from 'muster/sql';
import { fromExample, measurer } from '../harness/analytics.mjs';

/** @param {{ map: import('muster').ShardMap, folder: string, dataDir: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ map, folder, dataDir }) {
  const cluster = await Cluster.start(new URL('../jobs/tpch.mjs', import.meta.url), { shards: map, dataDir });
  const { load } = await fromExample('load.js');
  await load(cluster, folder, ['n1']);
  const measure = await measurer({ ask: (text) => query(cluster, sql.raw(text)).toArray() }, folder);
  return { verbs: { measure }, close: () => cluster.close() };
}
