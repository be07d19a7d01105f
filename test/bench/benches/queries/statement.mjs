// @ts-check
import { startSide } from '../../harness/side.mjs';
import { compareQueries, startTpch, ten } from '../../harness/tpch.mjs';

/** TPC-H as the standard writes it, each query as one statement. @param {{ rounds: number, quick: boolean }} options */
export async function run(options) {
  const name = 'queries/statement';
  const { muster, data } = await startTpch(options);
  const { texts } = data;
  const ours = { side: muster, texts };
  const module = new URL('../../yardsticks/one-duckdb.mjs', import.meta.url).href;
  const one = await startSide({ name: 'one DuckDB', module, servers: 0, client: data });
  const all = await compareQueries(`${name}/tpch`, Object.keys(texts), [ours, { side: one, texts }], {
    ...options,
    // By how much the process that asks has grown at its peak.
    more: [{ name: `${name}/tpch/memory`, figure: 'memory', unit: 'MB', better: 'lower' }],
  });
  await one.close();
  const some = await compareQueries(`${name}/ten`, ten, [ours, { side: muster, name: 'split by hand' }], options);
  await muster.close();
  return [...some, ...all];
}
