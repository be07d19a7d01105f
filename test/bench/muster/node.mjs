// @ts-check
import { startNode } from 'muster/internal';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** @typedef {{ jobs: string, dir: string, secret: string, lane?: number, inline?: boolean, executors?: number, logs?: { kind: string }, host?: string, certs?: string }} Serving */

/**
 * A worker node with the jobs of `jobs/NAME.mjs`. Its executors get the flags that it was started with itself.
 * @param {Serving & { index: number, advertise?: string[] }} options
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function serve({
  index,
  jobs,
  dir,
  secret,
  lane = 64,
  inline = false,
  executors,
  advertise,
  logs,
  host = '127.0.0.1',
  certs,
}) {
  const node = await startNode({
    id: nameOf(index),
    listen: `${certs === undefined ? 'ws' : 'wss'}://${host}:0`,
    ...(certs !== undefined && { tls: certificateOf(certs, nameOf(index)) }),
    plaintext: host !== '127.0.0.1',
    ...(advertise !== undefined && { advertise: advertise.slice(index, index + 1) }),
    secret: Buffer.from(secret),
    jobs: fileURLToPath(new URL(`../jobs/${jobs}.mjs`, import.meta.url)),
    dataDir: join(dir, nameOf(index)),
    inline,
    ...(logs !== undefined && { logs }),
    lanes: { default: { concurrency: lane } },
    pool: {
      execArgv: process.execArgv,
      ...(executors !== undefined && { limits: { executors } }),
    },
  });
  return { ready: node.address, close: () => node.close() };
}

/** The files that `muster certs` has written for one of a cluster. @param {string} dir @param {string} id */
export function certificateOf(dir, id) {
  return { ca: join(dir, 'ca.pem'), cert: join(dir, `${id}.pem`), key: join(dir, `${id}.key`) };
}

/** @param {number} index */
export function nameOf(index) {
  return `node-${index + 1}`;
}
