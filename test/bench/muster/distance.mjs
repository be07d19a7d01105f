// @ts-check
import { repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';
import { nameOf } from './node.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      measure: (/** @type {{ bytes: number, size: number } | { ms: number, streams: number }} */ order) =>
        'bytes' in order ? read(cluster, order) : call(cluster, order),
    },
    close: () => cluster.close(),
  };
}

/** @param {import('muster').Cluster} cluster @param {{ bytes: number, size: number }} order */
async function read(cluster, { bytes, size }) {
  const count = Math.ceil(bytes / size);
  const began = performance.now();
  let rows = 0;
  for await (const batch of cluster.stream('rows', { count, size }, { node: nameOf(0) }).batches())
    rows += batch.length;
  if (rows !== count) throw new Error(`${rows} rows came instead of ${count}.`);
  return { megabytes: (count * size) / (performance.now() - began) / 1_000 };
}

/** Calls beside endless streams. @param {import('muster').Cluster} cluster @param {{ ms: number, streams: number }} order */
async function call(cluster, { ms, streams }) {
  const stop = new AbortController();
  const all = Array.from({ length: streams }, async () => {
    const rows = cluster.stream('endless', { size: 10_000 }, { node: nameOf(0), signal: stop.signal });
    for await (const _ of rows.batches()) if (stop.signal.aborted) return;
  });
  const read = Promise.allSettled(all);
  const times = await repeat(ms, 1, () => cluster.call('add', { a: 1, b: 2 }));
  stop.abort();
  await read;
  return times;
}
