// @ts-check
import { Cluster } from 'muster';
import { query, sql } from 'muster/sql';
import { firstAndWarm } from '../harness/first-and-warm.mjs';

/** @param {{ directory: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function files({ directory }) {
  const cluster = await Cluster.start(new URL('../jobs/files.mjs', import.meta.url), { directory });
  const statement = sql`SELECT city, avg(price) AS price FROM sales GROUP BY city ORDER BY city`;
  return { verbs: await firstAndWarm(() => query(cluster, statement).toArray()), close: () => cluster.close() };
}
