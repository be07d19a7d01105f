// Reports the HTTP requests, servers and UDP sockets that jobs open to the leftover check, mostly through Node's
// diagnostics channels.

import { subscribe } from 'node:diagnostics_channel';
import type { Socket as UdpSocket } from 'node:dgram';
import type { ClientRequest } from 'node:http';
import type { ClientHttp2Stream } from 'node:http2';
import type { Server, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Holder } from '../job-contexts.ts';
import { onBehalfOf, outside } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';
import { lateGrace } from './resource-owners.ts';
import { hasRef } from './connections.ts';

/** The request of `fetch`, as Node publishes it. */
interface Fetching {
  readonly completed: boolean;
  readonly aborted: boolean;
  readonly upgrade: string | null;
  readonly method: string;
}

/** With fields that the types of Node do not contain. */
type Requesting = ClientRequest & {
  readonly res?: { readonly complete: boolean };
  readonly upgradeOrConnect?: boolean;
};

// oxlint-disable-next-line no-restricted-globals -- it follows what user code loads
const node: NodeJS.Process & { readonly moduleLoadList?: readonly string[] } = process;
let modulesSeen = 0;
let hasHttp = false;

/** Whether user code has loaded a client for HTTP. `fetch` and HTTP/2 load this module too. */
export function mayRequest(): boolean {
  const loaded = node.moduleLoadList ?? [];
  hasHttp ||= loaded.includes('NativeModule http', modulesSeen);
  modulesSeen = loaded.length;
  return hasHttp;
}

/**
 * Reports the HTTP requests and the servers of user code. A connection that was upgraded is no request any more. Returns what must be
 * called before a socket connects.
 */
export function followRequests(follower: Follower): () => void {
  const started = (isOpen: () => boolean): void => {
    const holder = follower.holder();
    if (holder === undefined) return;
    const isLate = holder.isOver;
    follower.note(holder, { what: 'sends HTTP requests' });
    follower.add({
      holder,
      what: 'an HTTP request',
      isRequest: true,
      isLate,
      isDoubtful: isLate,
      grace: isLate ? lateGrace : 0,
      isOpen,
    });
  };
  subscribe('undici:request:create', (message) => {
    const { request } = message as { readonly request: Fetching };
    if (!request.upgrade && request.method !== 'CONNECT') started(() => !request.completed && !request.aborted);
  });
  subscribe('http.client.request.start', (message) => {
    const { request } = message as { readonly request: Requesting };
    started(() => !request.destroyed && request.res?.complete !== true && request.upgradeOrConnect !== true);
  });
  const servers = new WeakMap<Server, Holder>();
  subscribe('tracing:net.server.listen:asyncEnd', (message) => {
    const { server } = message as { readonly server: Server };
    const holder = follower.holder();
    if (holder === undefined) return;
    follower.add({ holder, what: 'a server', isOpen: () => server.listening, counts: () => hasRef(server) });
    // Connections outlive `close`.
    server.prependListener('connection', (socket) => {
      follower.note(holder, { what: 'accepts connections' });
      follower.add({
        holder,
        what: 'a connection to its server',
        isOpen: () => !socket.destroyed,
        counts: () => hasRef(socket),
      });
      followAccepted(socket, holder, follower);
    });
    server.prependListener('secureConnection', (socket: Socket) => followAccepted(socket, holder, follower));
    if (holder.isKept !== true) servers.set(server, holder);
  });
  // The parser of HTTP takes over the socket, which then has no events for data.
  subscribe('http.server.request.start', (message) => {
    const holder = servers.get((message as { readonly server: Server }).server);
    if (holder !== undefined) follower.note(holder, { what: 'answers HTTP requests' });
  });
  subscribe('udp.socket', (message) => followUdp((message as { readonly socket: UdpSocket }).socket, follower));
  return followHttp2(started);
}

function followAccepted(socket: Socket, holder: Holder, follower: Follower): void {
  if (holder.isKept === true) return;
  // Node 20 runs their listeners in no job's context.
  const emit = socket.emit.bind(socket) as (...args: unknown[]) => boolean;
  socket.emit = (...args: unknown[]) => {
    if (args[0] === 'data') follower.note(holder, { what: 'reads from a connection to its server' });
    return onBehalfOf(holder, () => emit(...args));
  };
}

/** A socket that only sends, as for metrics, may stay. One that takes messages is a server. */
function followUdp(socket: UdpSocket, follower: Follower): void {
  const holder = follower.holder();
  if (holder === undefined) return;
  let [isOpen, isReferenced] = [true, true];
  const [ref, unref] = [socket.ref.bind(socket), socket.unref.bind(socket)];
  socket.ref = () => ((isReferenced = true), ref());
  socket.unref = () => ((isReferenced = false), unref());
  socket.once('close', () => (isOpen = false));
  const counts = (): boolean => isReferenced && socket.listenerCount('message') > 0;
  follower.add({ holder, what: 'a UDP server', isOpen: () => isOpen, counts });
  const emit = socket.emit.bind(socket) as (...args: unknown[]) => boolean;
  socket.emit = (...args: unknown[]) => {
    const isHeard = emit(...args);
    if (isHeard && args[0] === 'message') follower.note(holder, { what: 'takes UDP messages' });
    return isHeard;
  };
}

/** Node 20 publishes no streams of HTTP/2, and to load that module would slow every start. So it is followed once user code has loaded it. */
function followHttp2(started: (isOpen: () => boolean) => void): () => void {
  let isFollowed = false;
  return () => {
    if (isFollowed || node.moduleLoadList?.includes('NativeModule http2') !== true) return;
    isFollowed = true;
    // Node does not export the class of sessions, so one is made that connects to nothing.
    const createConnection = (): Duplex =>
      new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
    const sample = outside(() => node.getBuiltinModule('node:http2').connect('http://localhost', { createConnection }));
    const prototype = Object.getPrototypeOf(sample) as {
      request: (this: object, ...args: unknown[]) => ClientHttp2Stream;
    };
    outside(() => sample.on('error', () => undefined).destroy());
    const { request } = prototype;
    prototype.request = function followed(...args) {
      const stream = request.apply(this, args);
      started(() => !stream.closed && !stream.destroyed);
      return stream;
    };
  };
}
