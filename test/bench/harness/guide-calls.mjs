// @ts-check
// What both sides of `guides` share.
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { repeat } from './figures.mjs';

/**
 * @typedef {{ id: number, name: string, city: string, price: number }} Row
 * @typedef {{ call: string, atOnce: number, size: number, ms: number }} Order `size`: rows in the value
 * @typedef {Record<string, (rows: Row[], key: string) => Promise<unknown>>} Calls each caller has a `key` of its own
 */

/** @param {number} length @returns {Row[]} */
export const rowsOf = (length) =>
  Array.from({ length }, (_, id) => ({ id, name: `customer ${id}`, city: `city ${id % 20}`, price: id / 8 }));

export const steps = ['reserve', 'charge', 'pack', 'ship', 'notify'];

/**
 * A side. Each call resolves to as many rows as it was given, or to nothing.
 * @param {Calls} calls @param {() => unknown} [close] @returns {import('./child.mjs').Role}
 */
export function sideOf(calls, close = () => {}) {
  async function measure(/** @type {Order} */ { call, atOnce, size, ms }) {
    const rows = rowsOf(size);
    const work = calls[call];
    if (work === undefined) throw new Error(`This side has no call ${call}.`);
    return repeat(ms, atOnce, async (caller) => {
      const result = /** @type {Row[] | undefined} */ (await work(rows, `${call}-${size}-${caller}`));
      if (result !== undefined && result.length !== size) throw new Error(`${call} gives ${result.length} of ${size}.`);
    });
  }
  return { verbs: { measure }, close };
}

/**
 * Starts an HTTP server, and returns a call that reads its lines.
 * @param {(rows: Row[], request: import('node:http').IncomingMessage, response: import('node:http').ServerResponse) => Promise<unknown>} respond
 */
export async function overHttp(respond) {
  /** @type {Row[]} */
  let asked = [];
  const server = createServer((request, response) => void respond(asked, request, response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return async (/** @type {Row[]} */ rows) => {
    asked = rows;
    const [response] = await once(get({ host: '127.0.0.1', port }), 'response');
    return (await text(response)).split('\n').filter((line) => line.includes('customer'));
  };
}
