// @ts-check
import { pack } from 'msgpackr';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { WebSocket, WebSocketServer } from 'ws';

/** Paths of certificates. @typedef {{ readonly ca: string, readonly cert: string, readonly key: string }} Tls */

/**
 * @param {(socket: WebSocket) => void} accept
 * @param {Tls} [tls] default: none
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function listen(accept, tls) {
  const place = { host: '127.0.0.1', port: 0 };
  const secure = tls === undefined ? undefined : createServer(read(tls)).listen(place);
  const server = new WebSocketServer({
    ...(secure === undefined ? place : { server: secure }),
    perMessageDeflate: false,
  });
  server.on('connection', accept);
  await once(secure ?? server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { ready: `${secure === undefined ? 'ws' : 'wss'}://127.0.0.1:${port}` };
}

/** @param {Tls} tls */
function read({ ca, cert, key }) {
  return { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
}

/** @param {string} address @param {Tls} [tls] */
export async function dial(address, tls) {
  const socket = new WebSocket(address, { ...(tls !== undefined && read(tls)), perMessageDeflate: false });
  await once(socket, 'open');
  return socket;
}

/** Messages of one turn leave in one frame. @param {WebSocket} socket */
export function corked(socket) {
  /** @type {unknown[]} */
  let messages = [];
  return (/** @type {unknown} */ message) => {
    messages.push(message);
    if (messages.length > 1) return;
    setImmediate(() => {
      socket.send(pack(messages));
      messages = [];
    });
  };
}

/** @param {import('ws').RawData} data */
export function bytesOf(data) {
  return /** @type {Buffer} */ (data);
}
