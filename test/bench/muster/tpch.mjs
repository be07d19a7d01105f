// @ts-check
import { query, sql } from 'muster/sql';
import { fromExample, measurer } from '../harness/analytics.mjs';
import { connectTo } from './connect.mjs';
import { nameOf } from './node.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ addresses, secret }) {
  const cluster = await connectTo({ addresses, secret });
  const { load } = await fromExample('load.js');
  /** @type {Awaited<ReturnType<typeof measurer>>} */
  let measure;
  return {
    verbs: {
      async load(/** @type {{ map: import('muster').ShardMap, folder: string }} */ { map, folder }) {
        cluster.reshard({ ...map, version: map.version + 1 });
        await load(
          cluster,
          folder,
          addresses.map((_, at) => nameOf(at)),
        );
        measure = await measurer(
          { jobs: cluster.jobs, ask: (text) => query(cluster, sql.raw(text)).toArray() },
          folder,
        );
      },
      measure: (order) => measure(order),
    },
    close: () => cluster.close(),
  };
}
