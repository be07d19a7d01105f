// The listening side of the WebSocket and unix transport. `wsListen` binds an HTTP or HTTPS server.
// `ConnectionAcceptor` passes its upgrade requests to `HandshakeAcceptor`, and turns the accepted ones into links.
import { once } from 'node:events';
import { createServer, STATUS_CODES, type IncomingMessage, type Server, type ServerOptions } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { authority, hostAndPort, untracedServer } from '@muster/base';
import { os, type HeldName } from '@muster/base/os';
import { WebSocketServer } from 'ws';
import { authorityOf, authoritySet, schemeOf, unixName } from '../handshake/authority.ts';
import { buildHeader } from '../handshake/build.ts';
import { plain } from '../handshake/certificate.ts';
import { followFiles } from '../handshake/follow-files.ts';
import { HandshakeAcceptor } from '../handshake/handshake-acceptor.ts';
import { LinkProofs } from '../handshake/link-proofs.ts';
import { refusedHeader } from '../handshake/refusal.ts';
import { subprotocol } from '../handshake/transcript.ts';
import type { Accepted, Refused } from '../handshake/verdict.ts';
import type { Listener, ListenOptions, ServiceDial, ServiceDialOptions } from '../seams.ts';
import { DialledService } from '../reverse-dial/dial-service.ts';
import { waitingName } from '../reverse-dial/waiting-name.ts';
import { equivalent } from './connect-tcp.ts';
import { listenFailed } from './failure.ts';
import { TlsFront } from './tls-front.ts';
import { UnixLink, type UnixLinkOptions } from './unix-link.ts';
import { needsTls, type WsTools } from './ws-dial.ts';
import { WsLink } from './ws-link.ts';
import { wsDefaults, type WsLimits } from './ws-limits.ts';
import { maxHeaderSize, socketOptions } from './ws-options.ts';
import { UnauthenticatedSockets } from './unauthenticated-sockets.ts';

/** Time between two polls of the certificate files, in ms. */
const renewalMs = 60_000;

/**
 * Listens at an address. Port 0 selects a free port, which the result's `address` contains. A unix name can have only
 * one listener.
 */
export async function wsListen(address: string, options: ListenOptions, tools: WsTools): Promise<Listener> {
  const unix = unixName(address);
  const wanted = hostAndPort(authorityOf(address));
  const advertised = authoritySet(options.advertise ?? []);
  const front = schemeOf(address) === 'wss' ? await frontOf(address, options, tools) : undefined;
  const settings = limitsFor(tools.limits);
  const server = untracedServer(front?.server(settings) ?? createServer(settings));
  server.maxConnections = tools.limits.connections;
  const held = await bind(server, address, unix ?? wanted);
  const bound = unix ?? (server.address() as AddressInfo);
  const name = typeof bound === 'string' ? authorityOf(address) : authority(wanted.host, bound.port);
  const names = new Set([name, ...advertised]);
  if (typeof bound !== 'string')
    for (const host of [wanted.host, bound.address]) for (const one of equivalent(host, bound.port)) names.add(one);
  const handshake = new HandshakeAcceptor({ ...tools, ...options, authorities: () => names });
  const acceptor = new ConnectionAcceptor(handshake, { ...options, isPlain: unix !== undefined }, tools, front);
  acceptor.serve(server);
  const renew = async (): Promise<unknown> => (await front?.reload()) && options.renewed?.();
  const unfollow = front && followFiles(tools.clock, renewalMs, renew, options.renewed);
  const close = (): Promise<void> => (unfollow?.(), acceptor.close(held));
  if (unix !== undefined) return { address, close };
  const dial = (to: string, more: ServiceDialOptions): ServiceDial => {
    const { identity, secret } = options;
    names.add(waitingName(identity.id));
    const use = (socket: Socket): void => void server.emit('connection', socket);
    const about = { id: identity.id, secret, secure: front !== undefined, timeout: tools.limits.handshake };
    return new DialledService(to, { ...tools, ...more, ...about, use });
  };
  if (front === undefined) return { address: `ws://${name}`, close, dial };
  const reload = async (): Promise<void> => void (await front.reload());
  return { address: `wss://${name}`, close, dial, reload, certificates: () => front.material };
}

/** Returns a function that takes the paused connections of a port without TLS, at which the caller listens. */
export function wsDoor(
  host: string,
  port: number,
  options: ListenOptions,
  around: Pick<WsTools, 'clock' | 'entropy'>,
): (socket: Socket) => void {
  const names = new Set([authority(host, port), ...equivalent(host, port)]);
  const handshake = new HandshakeAcceptor({ ...around, ...options, authorities: () => names });
  const server = untracedServer(createServer(limitsFor(wsDefaults)));
  new ConnectionAcceptor(handshake, { ...options, isPlain: false }, { ...around, limits: wsDefaults }, undefined).serve(
    server,
  );
  return (socket) => void (server.emit('connection', socket), socket.resume());
}

async function frontOf(address: string, { identity }: ListenOptions, { tls }: WsTools): Promise<TlsFront> {
  if (tls === undefined) throw needsTls(address);
  const source = await tls();
  return new TlsFront(source, identity, await source.read(identity));
}

/** Server options that limit slow clients and large headers. */
function limitsFor({ handshake }: WsLimits): ServerOptions {
  return {
    headersTimeout: handshake,
    requestTimeout: handshake,
    connectionsCheckingInterval: Math.min(1_000, handshake),
    maxHeaderSize,
    noDelay: true,
  };
}

/** A name of this machine, or a port. */
type BindTarget = string | { readonly host: string; readonly port: number };

async function bind(server: Server, address: string, at: BindTarget): Promise<HeldName> {
  // If no file descriptor is left for a connection, the connection fails, not the process.
  server.on('error', () => undefined);
  try {
    if (typeof at === 'string') return await os.sockets.listen(server, at);
    // Otherwise the workers of `node:cluster` would share one address, and a connection would reach any of them.
    await once(server.listen({ ...at, exclusive: true }), 'listening');
    return server;
  } catch (error) {
    throw listenFailed(address, error as Error);
  }
}

interface DoorOptions extends Pick<ListenOptions, 'accept' | 'refused'> {
  /** Whether frames use the simple form of unix sockets. */
  readonly isPlain: boolean;
}

type AcceptorTools = Pick<WsTools, 'clock' | 'limits' | 'keyring'>;

/** Handles connections until they are links. */
class ConnectionAcceptor {
  readonly #handshake: HandshakeAcceptor;
  readonly #options: DoorOptions;
  readonly #tools: AcceptorTools;
  readonly #front: TlsFront | undefined;
  readonly #unauthenticated: UnauthenticatedSockets;
  readonly #upgrader: WebSocketServer;
  /** Connections that have got a challenge. */
  readonly #challenged = new WeakSet<Socket>();
  /** Headers for the 101 answer. `ws` requests them in an event. */
  readonly #proofs = new WeakMap<IncomingMessage, Readonly<Record<string, string>>>();

  constructor(handshake: HandshakeAcceptor, options: DoorOptions, tools: AcceptorTools, front: TlsFront | undefined) {
    this.#handshake = handshake;
    this.#front = front;
    this.#options = options;
    this.#tools = tools;
    const { clock, limits } = tools;
    this.#unauthenticated = new UnauthenticatedSockets({
      clock,
      max: limits.unauthenticated,
      timeout: limits.handshake,
    });
    const shared = { noServer: true, clientTracking: false, handleProtocols: () => subprotocol };
    this.#upgrader = new WebSocketServer({ ...socketOptions(limits), ...shared });
    this.#upgrader.on('headers', (headers, request) => {
      for (const [name, value] of Object.entries(this.#proofs.get(request) ?? {})) headers.push(`${name}: ${value}`);
    });
  }

  serve(server: Server): void {
    server.on('connection', (socket) => this.#unauthenticated.enter(socket));
    server.on('upgrade', (request, socket, head) => this.#upgrade(server, request, socket, head));
    server.on('request', (_request, response) => {
      response.writeHead(426, { Connection: 'close, Upgrade', Upgrade: 'websocket', 'Content-Type': 'text/plain' });
      response.end('This server only accepts links between Muster nodes.\n');
    });
  }

  // oxlint-disable-next-line require-await -- the seam is asynchronous: another transport may have to wait
  async close(server: HeldName): Promise<void> {
    this.#unauthenticated.clear();
    // The callback would wait for existing links. The port is already free.
    server.close();
  }

  #upgrade(server: Server, request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const { headers } = request;
    const tcp = this.#front === undefined ? request.socket : this.#front.below(request.socket);
    if (tcp === undefined || socket.destroyed) return void socket.destroy();
    const verdict = this.#handshake.judge({
      host: headers.host,
      origin: headers.origin ?? [headers['sec-websocket-origin']].flat()[0],
      protocols: headers['sec-websocket-protocol'],
      authorization: headers.authorization,
      build: [headers[buildHeader.toLowerCase()]].flat()[0],
      underlay: this.#front?.underlay(request.socket) ?? plain,
    });
    if (verdict.kind === 'refused') {
      const reason = verdict.headers[refusedHeader] ?? '';
      this.#options.refused?.({ reason, text: verdict.text, from: tcp.remoteAddress ?? '' });
    }
    if (verdict.kind === 'challenge' && !this.#options.isPlain && !this.#challenged.has(tcp)) {
      this.#challenged.add(tcp);
      return this.#ask(server, request.socket, head, verdict);
    }
    if (verdict.kind !== 'accepted') return hangUp(socket, verdict);
    if (this.#options.isPlain) return this.#plain(request.socket, head, verdict);
    this.#proofs.set(request, verdict.headers);
    this.#upgrader.handleUpgrade(request, socket, head, (ws) => {
      this.#unauthenticated.leave(tcp);
      this.#options.accept(new WsLink({ ws, socket: request.socket, tcp, dialled: false, ...this.#ofLink(verdict) }));
    });
  }

  /**
   * Sends a challenge. The client may answer on the same connection: over a distance, another one takes it several round trips.
   */
  #ask(server: Server, socket: Socket, head: Buffer, challenge: Refused): void {
    socket.write(answerTo(challenge, 'keep-alive'));
    if (head.length > 0) socket.unshift(head);
    // For an upgrade, the server lets go of the socket. This makes it read the next request.
    server.emit(this.#front === undefined ? 'connection' : 'secureConnection', socket);
  }

  #plain(socket: Socket, head: Buffer, verdict: Accepted): void {
    this.#unauthenticated.leave(socket);
    socket.write(headOf(101, { ...verdict.headers, Connection: 'Upgrade', Upgrade: 'rexi' }));
    this.#options.accept(new UnixLink({ socket, head, ...this.#ofLink(verdict) }));
  }

  #ofLink({ peer, opening }: Accepted): Omit<UnixLinkOptions, 'socket' | 'head'> {
    const { clock, limits, keyring } = this.#tools;
    return { peer, proofs: new LinkProofs(keyring, opening), clock, closing: limits.closing, largest: limits.frame };
  }
}

function answerTo({ status, headers, text }: Refused, connection: 'close' | 'keep-alive'): string {
  const body = `${text}\n`;
  const all = {
    ...headers,
    Connection: connection,
    'Content-Type': 'text/plain',
    'Content-Length': Buffer.byteLength(body),
  };
  return headOf(status, all) + body;
}

function hangUp(socket: Duplex, refused: Refused): void {
  // The client may reset the connection meanwhile.
  socket.on('error', () => socket.destroy());
  socket.end(answerTo(refused, 'close'), () => socket.destroy());
}

function headOf(status: number, headers: Readonly<Record<string, string | number>>): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n`;
}
