import { isDoneWithin, type Clock } from '@muster/base';
import type { Server as HttpServer, ServerResponse } from 'node:http';
import type { Http2ServerResponse, Http2Session } from 'node:http2';
import { Server, Socket, type AddressInfo } from 'node:net';
import { sessionsOf } from './http2-sessions.ts';

/** Idle connections are closed after so many milliseconds without a response, since a client that has just got one may ask again. */
const sweepMs = 1_000;

/** For each further address of `localhost`, Fastify starts a hidden server with the same port and handler. */
export function withSiblings(server: Server): Server[] {
  const [port, handlers] = [portOf(server), server.listeners('request')];
  const samePort = activeHandles().filter(
    (one): one is Server => one instanceof Server && port !== undefined && portOf(one) === port,
  );
  return [server, ...samePort.filter((one) => one.listeners('request').some((each) => handlers.includes(each)))];
}

function portOf(server: Server): number | undefined {
  return (server.address() as Partial<AddressInfo> | null)?.port;
}

/** Stops listening, and resolves when all connections have ended, or the signal is aborted. */
export async function drainServer(server: Server, clock: Clock, signal: AbortSignal): Promise<void> {
  const http = server as Partial<HttpServer>;
  // A listener would turn on the compatibility layer of an HTTP/2 server that only handles streams.
  if (server.listenerCount('request') > 0) server.prependListener('request', endAfterResponse);
  // The `close` of HTTP/1 would reset idle connections at once, although their clients may be sending.
  const closer = 'updateSettings' in server ? server : Server.prototype;
  // Fastify calls that `close` of a sibling as soon as the first server has closed.
  const closeIdle = http.closeIdleConnections?.bind(server);
  if (closeIdle) http.closeIdleConnections = () => {};
  const closed = new Promise((resolve) => void closer.close.call(server, resolve));
  socketsOf(server).forEach(closeSession);
  for (const session of sessionsOf(server)) session.close();
  let before = sentBytes(socketsOf(server));
  while (!(await isDoneWithin(closed, { ms: sweepMs, clock, signal })) && !signal.aborted) {
    const sockets = socketsOf(server);
    const now = sentBytes(sockets);
    if (now === before) closeIdle?.();
    before = now;
    // Node takes a connection for busy before its first request.
    for (const socket of sockets) if (socket.bytesRead + socket.bytesWritten === 0) socket.destroy();
  }
  if (closeIdle) http.closeIdleConnections = closeIdle;
}

/** Lets a session of HTTP/2 end after its open streams, as Node 24 does by itself. Its socket has it under a key that varies, except with TLS. */
function closeSession(socket: Socket): void {
  for (const key of Reflect.ownKeys(socket)) {
    const held = Reflect.get(socket, key) as Partial<Http2Session> | null | undefined;
    if (held?.goaway !== undefined) held.close?.();
  }
}

/** NaN while a response is being sent, since Node takes its connection for idle already. */
function sentBytes(sockets: readonly Socket[]): number {
  return sockets.reduce((sum, socket) => (isSending(socket) ? Number.NaN : sum + socket.bytesWritten), 0);
}

/** TLS writes directly to the handle of the socket below it. */
function isSending(socket: Socket): boolean {
  const handle = Reflect.get(socket, '_handle') as { readonly writeQueueSize?: number } | null;
  return socket.writableLength > 0 || (handle?.writeQueueSize ?? 0) > 0;
}

/** Ends what would keep the process alive, WebSockets and sessions of HTTP/2 included. */
export function cutConnections(server: Server): void {
  (server as Partial<HttpServer>).closeAllConnections?.();
  for (const socket of socketsOf(server)) socket.destroy();
}

function endAfterResponse(_: unknown, response: ServerResponse | Http2ServerResponse): void {
  if ('stream' in response) response.stream.session?.close();
  else response.shouldKeepAlive = false;
}

function socketsOf(server: Server): Socket[] {
  return activeHandles().filter(
    (one): one is Socket => one instanceof Socket && 'server' in one && one.server === server,
  );
}

/** Node has no documented way to the connections that a server has already accepted. Without this one, the list is empty. */
function activeHandles(): unknown[] {
  // oxlint-disable-next-line no-restricted-globals -- the sockets belong to the process
  return (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? [];
}
