// @ts-check
import { fileURLToPath } from 'node:url';
import { pMapIterable } from 'p-map';
import { Tinypool } from 'tinypool';
import { timeMap } from '../harness/items.mjs';

const filename = fileURLToPath(new URL('p-map-task.mjs', import.meta.url));

/** @param {{ workers: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ workers }) {
  const pool = new Tinypool({ filename, runtime: 'child_process', minThreads: workers, maxThreads: workers });
  return {
    verbs: {
      /** @param {{ count: number }} order */
      measure: ({ count }) =>
        timeMap(count, (items) =>
          pMapIterable(items, (item) => pool.run(item), { concurrency: 64, backpressure: 128 }),
        ),
    },
    close: () => pool.destroy(),
  };
}
