/**
 * The interfaces for everything that protocol code can access outside itself: `Transport`, its `Link` and `Listener`,
 * and the identities of their ends. In production, these are the system's clock, sockets and randomness. Tests and
 * simulations provide their own, so that a run depends only on its seed.
 */

import type { Clock, ClusterError, Entropy, Keys, Timer } from '@muster/base';
import type { Build, Capability } from './capabilities.ts';
import type { Message } from './message/message.ts';

export type { Clock, Entropy, Keys, Timer };

/** The role of a peer. It decides which messages the peer may send. */
export type Role = 'coordinator' | 'guardian' | 'peer' | 'worker' | 'operator' | 'observer';

/** Identifies one side: its role, name and incarnation. Only its owner has the key of the incarnation. */
export interface Party {
  readonly role: Role;
  readonly id: string;
  /** 16 lower-case hexadecimal digits. */
  readonly incarnation: string;
}

/** The other end of a link, with its proven identity and its capabilities. */
export interface Peer extends Party {
  /** The version of its build. */
  readonly version: string;
  /** Whether both ends have announced this capability. Nothing that requires it is sent to other peers. */
  supports(name: Capability): boolean;
}

/**
 * Why a link has ended. `peer`: the other side closed it, or its kernel did (FIN). `reset`: somebody reset it (RST). That
 * may be the other side, the kernel of a dead process that had not read everything, or a router that forgot the connection.
 * `silent`: it broke without a close.
 */
export interface LinkEnd {
  readonly by: 'peer' | 'reset' | 'self' | 'silent';
  /** The close code (see close-code.ts). 1006: none was received. */
  readonly code: number;
  readonly reason: string;
}

/** Receives the events of a link. Set it once, in the tick in which the link was created. */
export interface LinkHandler {
  /**
   * Receives a whole frame. The bytes are a view of a larger buffer: copy what you keep for long. `isBorrowed`: their memory is used again
   * after the call.
   */
  frame(bytes: Uint8Array, isBorrowed?: boolean): void;
  /** Receives what the peer has given to `pass`. @internal */
  message?(message: Message): void;
  /** Whether frames may be borrowed. Every handler of the link has to say the same. */
  readonly borrows?: boolean;
  /**
   * Receives frames above 64 KiB in pieces, if the link supports it. `left`: bytes still to come. The first piece has
   * at least 64 bytes. Without this method, such frames are assembled first, which costs as much as sending them.
   */
  part?(bytes: Uint8Array, left: number): void;
  /** The kernel has accepted everything that was sent. */
  drained(): void;
  /** Called once, as the last event. */
  ended(end: LinkEnd): void;
}

/** Transports ordered frames between two authenticated nodes. */
export interface Link {
  /** The other end, as proven in the handshake. */
  readonly peer: Peer;
  /** Bytes that the kernel has not accepted yet. */
  readonly queued: number;
  handle(handler: LinkHandler): void;
  /** Sends a frame. Do not change its parts until `queued` is 0. After the end of the link, it does nothing. */
  send(parts: readonly Uint8Array[]): void;
  /**
   * Only a link within one process has this, and takes no frames. It calls `take` in a later tick, and gives the message to the peer.
   * @internal
   */
  pass?(take: () => Message): void;
  /** Sends what is waiting now instead of after the running code, so that the peer can start to work. */
  flush?(): void;
  /** Sends these frames, and what is waiting, now. `drained` may be called before it returns. */
  sendNow?(frames: readonly (readonly Uint8Array[])[]): void;
  /**
   * Stops and continues reading. Frames that were already read may still arrive. A paused link may notice its end only
   * after `resume`.
   */
  pause(): void;
  resume(): void;
  /** Whether the link keeps the process alive. By default it does. */
  ref?(): void;
  unref?(): void;
  /** Sends waiting data, then `code` and `reason`, and ends the link. */
  close(code: number, reason: string): void;
  /** Ends the link now. Unsent data is lost, and the peer sees a reset. */
  abort(reason: string): void;
}

/** The identity of the side that dials or listens, with the key that proves its incarnation. */
export interface Identity extends Party {
  /** 32 bytes: the seed of the incarnation's Ed25519 key. */
  readonly seed: Uint8Array;
}

/** The key of one role. It is derived from the cluster secret, but does not reveal it. */
export interface RoleKey {
  readonly role: Role;
  /** 32 bytes. */
  readonly key: Uint8Array;
}

/** Proves a role: the cluster secret, which contains the keys of all roles, or the key of that role. */
export type Credential = Uint8Array | RoleKey;

export interface DialOptions {
  readonly identity: Identity;
  /** The cluster secret, or the key of the identity's role. */
  readonly secret: Credential;
  /** The id of the expected node. Absent: any. */
  readonly expect?: string;
  /** Timeout for each step of connect and handshake, in ms. Over a long distance, all of them together may take longer. */
  readonly timeout: number;
  /** Called after each step. */
  readonly progress?: () => void;
  /** Others wait for the link. If nothing answers at once, the connection is tried again every 100 ms. Default: no. */
  readonly urgent?: boolean;
  readonly signal?: AbortSignal;
  /** The build to announce. Default: this one. */
  readonly build?: Build;
}

/** Why a listener has refused a client. */
export interface Refusal {
  /** One word of a closed list, as `proof` or `expired`. */
  readonly reason: string;
  /** The sentence that the client was told. It may quote what the client has sent. */
  readonly text: string;
  /** The address of the client's machine. */
  readonly from: string;
}

export interface ListenOptions {
  readonly identity: Identity;
  readonly secret: Uint8Array;
  /** Additional names (`host:port`) under which this listener can be dialled. */
  readonly advertise?: readonly string[];
  /** Allowed origins. Upgrade requests with any other `Origin` header are refused. Those without one do not come from browsers. */
  readonly origins?: readonly string[];
  /** Allowed roles. Absent: all except `worker`. */
  readonly roles?: readonly Role[];
  /** The build to announce. Default: this one. */
  readonly build?: Build;
  /** Called when the listener has found new certificates in its files: it uses them, or goes on with the old ones because of the error. */
  readonly renewed?: (error?: ClusterError) => void;
  /** Called for each client that was refused. */
  readonly refused?: (refusal: Refusal) => void;
  /** Receives each authenticated link, in the tick in which it was created. */
  accept(link: Link): void;
}

/** The connections that a listener keeps open at services which cannot dial it. */
export interface ServiceDial {
  /** Links are silent, so their peers probably need another connection now. */
  hurry(): void;
  /** Closes the connections that wait. Links continue. */
  close(): void;
}

export interface ServiceDialOptions {
  /** A connection waits at this address of the service, or could not be opened because of `trouble`. */
  readonly report?: (state: { readonly address: string; readonly trouble?: ClusterError }) => void;
}

export interface Listener {
  /** The address to dial, e.g. `wss://node-a:7101`, or `ws://127.0.0.1:7101` without TLS. */
  readonly address: string;
  /**
   * Reads the certificates again, for new links. Existing links continue. Absent without TLS. @throws ClusterError
   * `bad_options` if they are invalid; the old ones then stay in use.
   */
  reload?(): Promise<void>;
  /** The certificates in use, as PEM. @internal */
  certificates?(): { readonly ca: string; readonly cert: string };
  /** Also accepts links over connections that this side opens to a service at `host:port`, which accepts nodes there. */
  dial?(to: string, options: ServiceDialOptions): ServiceDial;
  /** Stops listening. Existing links continue. */
  close(): Promise<void>;
}

/**
 * Dials and listens. `dial` fails with the ClusterErrors `unreachable`, `unauthorized`, `version_mismatch`,
 * `bad_options`, or `cancelled` with the signal's reason as `cause`. `listen` fails with `bad_options`, also if the
 * address is in use.
 */
export interface Transport {
  dial(address: string, options: DialOptions): Promise<Link>;
  listen(address: string, options: ListenOptions): Promise<Listener>;
}
