// @ts-check
import { subscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { query, sql } from 'muster/sql';
import { spelled, tablesOf } from '../harness/exchange.mjs';
import { connectTo } from './connect.mjs';
import { nameOf, serve as serveNode } from './node.mjs';

/** @param {Parameters<typeof serveNode>[0]} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function serve(options) {
  /** @type {any} */
  let objects;
  subscribe('muster:objects', (published) => (objects = published));
  return { ...(await serveNode(options)), verbs: { received: () => objects.transferred.in } };
}

/** All bytes that this process has read, from sockets too. */
const bytesRead = () => Number(/^rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ addresses, secret }) {
  const shards = addresses.map((_, id) => ({ id, nodes: [nameOf(id)] }));
  const cluster = await connectTo({ addresses, secret, shards });
  /** With a tenth of the rows, an exchange would not pay. */
  const insisting = {
    shards: cluster.shards,
    nodes: () => cluster.nodes(),
    stream: (/** @type {string} */ job, /** @type {object} */ request) =>
      cluster.stream(job, { ...request, alwaysExchanges: true }),
  };
  return {
    verbs: {
      load: (/** @type {number} */ rows) =>
        Promise.all(
          shards.map(({ id }) => cluster.call('write', tablesOf(rows, id, shards.length), { shard: id })),
        ).then(() => null),
      async measure(/** @type {{ text: string, insists?: boolean }} */ { text, insists }) {
        const before = bytesRead();
        const rows = await query(insists ? insisting : cluster, sql.raw(text)).toArray();
        return { count: 1, answer: spelled(rows), service: bytesRead() - before };
      },
    },
    close: () => cluster.close(),
  };
}
