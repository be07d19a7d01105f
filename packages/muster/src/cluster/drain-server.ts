// Shuts the service's HTTP/1 or HTTP/2 server down gracefully, for `cluster.shutdown`.
import { isDoneWithin, type Clock } from '@muster/base';
import type { Server as HttpServer, ServerResponse } from 'node:http';
import type { Http2ServerResponse, Http2Session } from 'node:http2';
import { Server, Socket, type AddressInfo } from 'node:net';
import { sessionsOf } from './http2-sessions.ts';

/**
 * Idle connections are closed once no response was sent for this many ms. A client that has just got one may send
 * another request.
 */
const sweepMs = 1_000;

/**
 * Returns the server and its siblings. For each further address of `localhost`, Fastify starts a hidden server with the
 * same port and handler.
 */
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
    // Node considers a connection busy before its first request.
    for (const socket of sockets) if (socket.bytesRead + socket.bytesWritten === 0) socket.destroy();
  }
  if (closeIdle) http.closeIdleConnections = closeIdle;
}

/**
 * Closes the socket's HTTP/2 session after its open streams, as Node 24 does by itself. The socket holds the session
 * under a key that varies, so all keys are searched. With TLS it holds none; `sessionsOf` finds those.
 */
function closeSession(socket: Socket): void {
  for (const key of Reflect.ownKeys(socket)) {
    const held = Reflect.get(socket, key) as Partial<Http2Session> | null | undefined;
    if (held?.goaway !== undefined) held.close?.();
  }
}

/** The total bytes written. NaN while a response is being sent, since Node already considers its connection idle. */
function sentBytes(sockets: readonly Socket[]): number {
  return sockets.reduce((sum, socket) => (isSending(socket) ? Number.NaN : sum + socket.bytesWritten), 0);
}

/** TLS writes directly to the handle of the socket below it. */
function isSending(socket: Socket): boolean {
  const handle = Reflect.get(socket, '_handle') as { readonly writeQueueSize?: number } | null;
  return socket.writableLength > 0 || (handle?.writeQueueSize ?? 0) > 0;
}

/** Destroys all remaining connections, including WebSockets and HTTP/2 sessions, which would keep the process alive. */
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

/**
 * The process's open handles, since Node has no documented way to list a server's connections. If `_getActiveHandles`
 * is missing, the list is empty.
 */
function activeHandles(): unknown[] {
  // oxlint-disable-next-line no-restricted-globals -- the sockets belong to the process
  return (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? [];
}
