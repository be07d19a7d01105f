// @ts-check
import { Cluster, ring } from 'muster';
import { query, sql } from 'muster/sql';
import { sideOf } from '../harness/point-queries.mjs';
import { scratch } from './cluster.mjs';

/** @param {{ url: string }} options */
export async function client({ url }) {
  process.env['ITEMS_URL'] = url;
  const options = { shards: ring({ shards: 1, nodes: ['n1'] }), dataDir: scratch() };
  const cluster = await Cluster.start(new URL('../jobs/point.mjs', import.meta.url), options);
  const find = (/** @type {number} */ id, /** @type {string} */ way) =>
    way === 'job'
      ? cluster.stream('item', id, { key: String(id) }).toArray()
      : query(cluster, sql`SELECT id, name, stock FROM items WHERE id = ${id}`).toArray();
  return sideOf(find, () => cluster.close());
}
