// The service's side of reverse dialling, for nodes that the service cannot dial, such as those behind NAT.
//
// Such nodes connect to this listener. `ReverseListener` checks that each connection knows the secret, and keeps it
// waiting. When the coordinator dials that node, `open` hands it a waiting connection, over which the usual handshake
// then runs. Connections of operators are passed on to the node that they ask for.
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { authority, hostAndPort, onAbort } from '@muster/base';
import type { Keyring } from '../handshake/keyring.ts';
import { nonceBytes } from '../handshake/transcript.ts';
import type { Clock, Entropy, Refusal, Timer } from '../seams.ts';
import { listenFailed } from '../transport/failure.ts';
import { wsDefaults, type WsLimits } from '../transport/ws-limits.ts';
import { UnauthenticatedSockets } from '../transport/unauthenticated-sockets.ts';
import { hereLine, readAnswer, readLines, useLine, waitLine, writeGreeting, writeRefusal } from './greeting.ts';
import { passOperator, type OperatorRequest, readQuestion } from './operator-lines.ts';
import { WaitingConnections, type WaitingConnection } from './waiting-connections.ts';
import { waitingAddress, waitingName } from './waiting-name.ts';

export interface AcceptOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** The cluster secret. */
  readonly secret: Uint8Array;
  /** Replaces `secret`. @internal */
  readonly keyring?: Keyring;
  /** `host:port`. Port 0 selects a free one. */
  readonly listen: string;
  /** Whether links over these connections use TLS. */
  readonly secure: boolean;
  readonly limits?: Partial<WsLimits>;
  /** Called when `nodes` changes: a new node has dialled, or one has been absent for a while. */
  readonly changed: () => void;
  /** Called for each connection that was refused. */
  readonly refused?: (refusal: Refusal) => void;
}

/**
 * Opens a connection to a node that dials, by its name. It waits until there is one that works, or `lost` is aborted. If a session waits for it
 * (`urgent`), it fails with ECONNREFUSED when the node has closed all its connections and does not return: its process has ended.
 */
export type OpenWaiting = (name: string, lost: AbortSignal, urgent?: boolean) => Promise<Socket>;

/** A listener at which nodes that cannot be dialled connect to this process. */
export interface NodeListener {
  /** Its `host:port`. */
  readonly address: string;
  /** The addresses under which this process can dial them. */
  readonly nodes: readonly string[];
  readonly open: OpenWaiting;
  /** Stops listening and closes the connections that wait. Links continue. */
  close(): void;
}

/** A node stays in the list for this many ms after its last connection. It opens the next one when one is used. */
const maxAbsence = 10_000;

/**
 * A node whose connections were closed has this long to return, in ms. A proxy between the two may have ended. Resets do not count, since routers
 * reset connections that they have forgotten.
 */
const closedGrace = 1_000;

/** Milliseconds after which the kernel probes a silent connection. It ends 10 s later. */
export const probeAfter = 5_000;

/**
 * Listens for nodes that dial this service because it cannot dial them, and keeps their connections until a link is needed.
 * @throws ClusterError `bad_options` if the address cannot be used
 */
export async function acceptNodes(options: AcceptOptions): Promise<NodeListener> {
  const { clock, limits } = options;
  const { unauthenticated: max, handshake: timeout, connections } = { ...wsDefaults, ...limits };
  const wanted = hostAndPort(options.listen);
  const server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: probeAfter });
  server.maxConnections = connections;
  const reverseListener = new ReverseListener(options, new UnauthenticatedSockets({ clock, max, timeout }));
  server.on('connection', (socket) => reverseListener.greet(socket));
  // If no file descriptor is left for a connection, the connection fails, not the process.
  server.on('error', () => undefined);
  // Otherwise the workers of `node:cluster` would all get the same free port.
  await once(server.listen({ ...wanted, exclusive: wanted.port === 0 }), 'listening').catch((error: Error) => {
    throw listenFailed(options.listen, error);
  });
  const { port } = server.unref().address() as AddressInfo;
  return {
    address: authority(wanted.host, port),
    get nodes() {
      return reverseListener.nodes;
    },
    open: (name, lost, urgent) => reverseListener.open(name, lost, urgent),
    close: () => {
      server.close();
      reverseListener.close();
    },
  };
}

type WaitingSocket = WaitingConnection & { readonly socket: Socket };

class ReverseListener {
  readonly #options: AcceptOptions;
  readonly #unauthenticated: UnauthenticatedSockets;
  readonly #connections: WaitingConnections<WaitingSocket> = new WaitingConnections();
  readonly #sockets: Set<Socket> = new Set();
  /** When each node has closed its last connection that waited. */
  readonly #closedAt: Map<string, number> = new Map();
  /** The ids of known nodes by name. */
  readonly #ids: Map<string, string> = new Map();

  constructor(options: AcceptOptions, unauthenticated: UnauthenticatedSockets) {
    this.#options = options;
    this.#unauthenticated = unauthenticated;
  }

  get nodes(): readonly string[] {
    const { secure } = this.#options;
    return [...this.#ids.values()].map((id) => waitingAddress(id, secure ? 'wss' : 'ws'));
  }

  /** Waits for the proof of a new connection. */
  greet(socket: Socket): void {
    const { secure, entropy, keyring, refused } = this.#options;
    this.#unauthenticated.enter(socket);
    socket.on('error', () => socket.destroy());
    // A service that has nothing to do may end, as with nodes that it dials.
    socket.unref();
    const greeting = { secure, nonce: entropy.bytes(nonceBytes) };
    const stop = readLines(socket, (line) => {
      stop();
      const isProved = (key: Uint8Array): boolean =>
        !('refused' in (readQuestion(line, greeting, key) ?? readAnswer(line, greeting, key)));
      const secret = keyring?.find(isProved) ?? this.#options.secret;
      const question = readQuestion(line, greeting, secret);
      if (question !== undefined && 'role' in question) return this.#pass(socket, question);
      if (question !== undefined)
        return void socket.end(
          `${writeRefusal('proof', 'it knows another secret; use that one, or a key made with it')}\n`,
        );
      const answer = readAnswer(line, greeting, secret);
      if ('id' in answer) return this.#admit(socket, answer.id);
      const text =
        answer.refused === 'proof'
          ? 'The node does not know the secret of this cluster; use the same secret for both.'
          : 'The answer cannot be read.';
      refused?.({ reason: answer.refused, text, from: socket.remoteAddress ?? '' });
      socket.end(`${writeRefusal(answer.refused, text)}\n`);
    });
    socket.write(`${writeGreeting(greeting)}\n`);
  }

  /** An operator has proved its role. */
  #pass(socket: Socket, question: OperatorRequest): void {
    this.#unauthenticated.leave(socket);
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    const open = (id: string, lost: AbortSignal): Promise<Socket> => this.open(waitingName(id), lost);
    void passOperator(socket, question, { ids: [...this.#ids.values()], open });
  }

  #admit(socket: Socket, id: string): void {
    const name = waitingName(id);
    this.#unauthenticated.leave(socket);
    this.#sockets.add(socket);
    // While a connection waits, the node has nothing to say.
    const quiet = readLines(socket, () => void socket.destroy());
    const connection: WaitingSocket = {
      socket,
      drop: () => void socket.destroy(),
      ask: () => {
        quiet();
        this.#unauthenticated.enter(socket);
        const stop = readLines(socket, (line) => {
          if (line !== hereLine) return void socket.destroy();
          stop();
          this.#unauthenticated.leave(socket);
          this.#sockets.delete(socket);
          this.#connections.answered(name, connection);
        });
        socket.write(`${useLine}\n`);
      },
    };
    let isClosed = false;
    socket.once('end', () => (isClosed = true));
    socket.once('close', () => {
      const hasWaited = this.#sockets.delete(socket);
      this.#connections.remove(name, connection);
      if (hasWaited && isClosed && !this.#connections.has(name)) this.#closedAt.set(name, this.#options.clock.now());
      this.#mayLeave(name);
    });
    socket.write(`${waitLine}\n`);
    this.#closedAt.delete(name);
    this.#connections.add(name, connection);
    if (this.#ids.has(name)) return;
    this.#ids.set(name, id);
    this.#options.changed();
  }

  /** Forgets the node if it does not return. */
  #mayLeave(name: string): void {
    this.#options.clock.after(maxAbsence, () => {
      if (this.#connections.has(name)) return;
      this.#closedAt.delete(name);
      if (this.#ids.delete(name)) this.#options.changed();
    });
  }

  open(name: string, lost: AbortSignal, urgent = false): Promise<Socket> {
    return new Promise((resolve, reject) => {
      lost.throwIfAborted();
      let check: Timer | undefined;
      const done = (): void => {
        leave();
        check?.cancel();
      };
      const fail = (error: Error): void => {
        forget();
        done();
        reject(error);
      };
      const forget = this.#connections.want(name, ({ socket }) => {
        done();
        resolve(socket);
      });
      const leave = onAbort(lost, () => fail(lost.reason as Error));
      const checkGrace = (): void => {
        const left = this.#graceOf(name);
        if (left <= 0) fail(Object.assign(new Error('The node has closed its connections.'), { code: 'ECONNREFUSED' }));
        else check = this.#options.clock.after(left, checkGrace);
      };
      if (urgent) checkGrace();
    });
  }

  /** For how long the node may still return, in ms. */
  #graceOf(name: string): number {
    const { clock } = this.#options;
    return (this.#closedAt.get(name) ?? clock.now()) + closedGrace - clock.now();
  }

  close(): void {
    this.#unauthenticated.clear();
    for (const socket of this.#sockets) socket.destroy();
  }
}
