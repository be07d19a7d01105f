// @ts-check
import { startSide } from '../../../harness/side.mjs';
import { compareQueries, tpchData } from '../../../harness/tpch.mjs';
import { scratch } from '../../../muster/cluster.mjs';

/** TPC-H over four shards on the node of `Cluster.start`. @param {{ rounds: number, quick: boolean }} options */
export async function run(options) {
  const data = await tpchData({ ...options, nodes: ['n1'] });
  const { texts } = data;
  /** @param {string} name @param {string} module */
  const start = (name, module) =>
    startSide({
      name,
      module: new URL(module, import.meta.url).href,
      servers: 0,
      client: { ...data, dataDir: scratch() },
    });
  const ours = { side: await start('Muster', '../../../muster/tpch-one-node.mjs'), texts };
  const theirs = { side: await start('one DuckDB', '../../../yardsticks/one-duckdb.mjs'), texts };
  const results = await compareQueries('queries/statement/one-node', Object.keys(texts), [ours, theirs], options);
  await Promise.all([ours.side.close(), theirs.side.close()]);
  return results;
}
