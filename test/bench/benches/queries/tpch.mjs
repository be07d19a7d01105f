// @ts-check
import { startSide } from '../../harness/side.mjs';
import { compareQueries, startTpch, ten } from '../../harness/tpch.mjs';

/** Ten queries that are split by hand. @param {{ rounds: number, quick: boolean }} options */
export async function run(options) {
  const { muster, data } = await startTpch(options);
  const module = new URL('../../yardsticks/duckdb.mjs', import.meta.url).href;
  const alone = await startSide({ name: 'one process, combined by hand', module, servers: 0, client: data });
  const results = await compareQueries('queries/tpch', ten, [{ side: muster }, { side: alone }], options);
  for (const side of [muster, alone]) await side.close();
  return results;
}
