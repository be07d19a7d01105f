// @ts-check
// What the sides share that time one statement over the files in the folder `sales` of a directory.
import { startSide } from './side.mjs';

const modules = { Muster: '../muster/sales.mjs', 'one DuckDB': '../yardsticks/duckdb-sales.mjs' };

/** @param {keyof typeof modules} name @param {string} directory */
export const startSales = (name, directory) =>
  startSide({ name, module: new URL(modules[name], import.meta.url).href, servers: 0, client: { directory } });

/** @param {(text: string) => Promise<unknown[]>} ask @param {() => unknown} close @returns {import('./child.mjs').Role} */
export function sideOf(ask, close) {
  async function measure(/** @type {{ text: string, count: number }} */ { text, count }) {
    const began = performance.now();
    const { length } = await ask(text);
    if (length !== count) throw new Error(`There are ${length} rows of ${count}.`);
    return { ms: performance.now() - began };
  }
  return { verbs: { measure }, close };
}
