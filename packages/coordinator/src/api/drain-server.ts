import { isDoneWithin, type Clock } from '@muster/base';
import type { Server as HttpServer, ServerResponse } from 'node:http';
import type { Http2ServerResponse } from 'node:http2';
import { Server, Socket } from 'node:net';

/** Idle connections are closed after so many milliseconds without a response, since a client that has just got one may ask again. */
const sweepMs = 1_000;

/** Stops listening, and resolves when all connections have ended, or the signal is aborted. */
export async function drainServer(server: Server, clock: Clock, signal: AbortSignal): Promise<void> {
  const http = server as Partial<HttpServer>;
  // A listener would turn on the compatibility layer of an HTTP/2 server that only handles streams.
  if (server.listenerCount('request') > 0) server.prependListener('request', endAfterResponse);
  // The `close` of HTTP/1 would reset idle connections at once, although their clients may be sending.
  const closer = 'updateSettings' in server ? server : Server.prototype;
  const closed = new Promise((resolve) => void closer.close.call(server, resolve));
  let before = sentBytes(socketsOf(server));
  while (!(await isDoneWithin(closed, { ms: sweepMs, clock, signal })) && !signal.aborted) {
    const sockets = socketsOf(server);
    const now = sentBytes(sockets);
    if (now === before) http.closeIdleConnections?.();
    before = now;
    // Node takes a connection for busy before its first request.
    for (const socket of sockets) if (socket.bytesRead + socket.bytesWritten === 0) socket.destroy();
  }
}

/** NaN while a response is being sent, since Node takes its connection for idle already. */
function sentBytes(sockets: readonly Socket[]): number {
  return sockets.reduce((sum, socket) => (socket.writableLength > 0 ? Number.NaN : sum + socket.bytesWritten), 0);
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

/** Node has no documented way to the connections that a server has already accepted. Without this one, the list is empty. */
function socketsOf(server: Server): Socket[] {
  // oxlint-disable-next-line no-restricted-globals -- the sockets belong to the process
  const handles = (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? [];
  return handles.filter((one): one is Socket => one instanceof Socket && 'server' in one && one.server === server);
}
