import { channel } from 'node:diagnostics_channel';
import type { Http2Session } from 'node:http2';
import type { Server } from 'node:net';

const accepted = channel('net.server.socket');
const sessions = new WeakMap<Server, Set<Http2Session>>();

/**
 * Tracks HTTP/2 sessions over TLS as they begin, so that a shutdown can close them. Neither their server nor their TCP
 * socket refers to them later.
 */
export function followSessions(): void {
  accepted.unsubscribe(follow);
  accepted.subscribe(follow);
}

/** Returns the HTTP/2 sessions of a server that were tracked. */
export function sessionsOf(server: Server): Iterable<Http2Session> {
  return sessions.get(server) ?? [];
}

function follow(message: unknown): void {
  const { server } = (message as { socket: { server?: Server } }).socket;
  if (!server || !('updateSettings' in server) || sessions.has(server)) return;
  const open = new Set<Http2Session>();
  sessions.set(server, open);
  server.on('session', (session: Http2Session) => open.add(session.once('close', () => open.delete(session))));
}
