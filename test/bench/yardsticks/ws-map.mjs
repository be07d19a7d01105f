// @ts-check
// A bare model of a map whose jobs can be killed alone: a server relays items, unread, to processes that run one at a time.
// It has no timeouts, cancellation, retries or checks.
import { pack, unpack } from 'msgpackr';
import { fileURLToPath } from 'node:url';
import { timeMap } from '../harness/items.mjs';
import { startBehind, workBehind } from './behind.mjs';
import task from './p-map-task.mjs';
import { bytesOf, corked, dial, listen } from './ws-common.mjs';

/** @param {{ workers: number }} options */
export function serve({ workers }) {
  return listen((socket) => {
    const send = corked(socket);
    const start = () => startBehind(fileURLToPath(import.meta.url), send);
    const children = Array.from({ length: workers }, start);
    let sent = 0;
    socket.on('message', (data) => {
      for (const request of unpack(bytesOf(data))) void children[sent++ % workers]?.(request);
    });
  });
}

workBehind((give) => {
  /** @type {Buffer[]} */
  const waiting = [];
  const runNext = () => {
    const [id, item] = unpack(/** @type {Buffer} */ (waiting.shift()));
    void give(pack([id, task(item)]));
    // The reply leaves before the next job begins, since that one may never end.
    if (waiting.length > 0) setImmediate(runNext);
  };
  return (request) => {
    if (waiting.push(request) === 1) setImmediate(runNext);
  };
});

/** @param {{ addresses: string[] }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ addresses: [address = ''] }) {
  const socket = await dial(address);
  const send = corked(socket);
  /** @type {Map<number, (value: unknown) => void>} */
  const calls = new Map();
  let ids = 0;
  socket.on('message', (data) => {
    for (const reply of unpack(bytesOf(data))) {
      const [id, value] = unpack(reply);
      calls.get(id)?.(value);
      calls.delete(id);
    }
  });
  const call = (/** @type {unknown} */ item) =>
    new Promise((resolve) => {
      ids += 1;
      calls.set(ids, resolve);
      send(pack([ids, item]));
    });
  /** @param {Iterable<unknown>} items @param {number} inFlight */
  async function* map(items, inFlight) {
    const results = [];
    for (const item of items) if (results.push(call(item)) === inFlight) yield results.shift();
    yield* results;
  }
  return {
    verbs: {
      /** @param {{ count: number, inFlight: number }} order */
      measure: ({ count, inFlight }) => timeMap(count, (items) => map(items, inFlight)),
    },
  };
}
