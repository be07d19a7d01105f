// A `Transport` without sockets, for tests and simulations. It runs the real handshake.
import { authority, hostAndPort, refuseUnknown } from '@muster/base';
import { defaults } from '../constants.ts';
import { authorityOf, authoritySet } from '../handshake/authority.ts';
import { reply, refusalOf, type HandshakeAnswer, type CredentialHeaders } from '../handshake/client.ts';
import { HandshakeAcceptor, type UpgradeRequest } from '../handshake/handshake-acceptor.ts';
import { subprotocol } from '../handshake/transcript.ts';
import { answerOf, type Verdict } from '../handshake/verdict.ts';
import type { Clock, DialOptions, Entropy, Link, Listener, ListenOptions, Transport } from '../seams.ts';
import { race } from './dial-race.ts';
import { dialFailed, listenFailed } from './failure.ts';
import { memoryLinks, type MemoryLink } from './memory-link.ts';

export interface MemoryOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Time until a frame arrives, in ms. Default 0: it arrives through `clock.soon`. */
  readonly latency?: number;
  /** Maximum number of unread bytes between two ends. Default 256 KiB. */
  readonly buffer?: number;
}

/**
 * A network in memory. Its addresses look like those of sockets. Any host name is valid, and port 0 gets a free number.
 */
export interface MemoryNetwork extends Transport {
  /** The dialling ends of all open links, for tests that cut some of them. */
  readonly links: ReadonlySet<MemoryLink>;
  /** Makes `other` an alias of a listener's address, like a port mapping that the listener does not know. */
  alias(other: string, address: string): void;
  /** Sends a single request of a handshake. Even if it is accepted, there is no link. */
  request(address: string, shown?: CredentialHeaders): Promise<HandshakeAnswer>;
}

/**
 * Dials and listens without sockets, but with the same handshake and order of events, through `clock.soon` and
 * `clock.after`. With a virtual clock, a run depends only on its seed.
 */
export function memoryNetwork(options: MemoryOptions): MemoryNetwork {
  refuseUnknown(options, ['clock', 'entropy', 'latency', 'buffer'], 'memoryNetwork');
  return new Network(options);
}

interface Bound {
  readonly handshake: HandshakeAcceptor;
  readonly options: ListenOptions;
}

class Network implements MemoryNetwork {
  readonly links = new Set<MemoryLink>();
  readonly #options: Required<MemoryOptions>;
  readonly #listeners = new Map<string, Bound>();
  #port = 40_000;

  constructor({ clock, entropy, latency = 0, buffer = 256 * 1024 }: MemoryOptions) {
    this.#options = { clock, entropy, latency, buffer };
  }

  // oxlint-disable-next-line require-await -- a wrong address has to come as a rejection, as with sockets
  async listen(address: string, options: ListenOptions): Promise<Listener> {
    const wanted = hostAndPort(authorityOf(address));
    const name = authority(wanted.host, wanted.port || this.#port++);
    if (this.#listeners.has(name)) throw listenFailed(address, Object.assign(new Error(name), { code: 'EADDRINUSE' }));
    const names = authoritySet([name, ...(options.advertise ?? [])]);
    const listener = {
      handshake: new HandshakeAcceptor({ ...this.#options, ...options, authorities: () => names }),
      options,
    };
    for (const each of names) this.#listeners.set(each, listener);
    return { address: `ws://${name}`, close: () => this.#close(listener) };
  }

  dial(address: string, options: DialOptions): Promise<Link> {
    return race(this.#options.clock, address, options, (lost, step) => this.#shake(address, options, lost, step));
  }

  async request(address: string, shown?: CredentialHeaders): Promise<HandshakeAnswer> {
    return answerOf((await this.#ask(address, shown)).verdict);
  }

  alias(other: string, address: string): void {
    const listener = this.#listeners.get(authorityOf(address));
    if (listener !== undefined) this.#listeners.set(authorityOf(other), listener);
  }

  // oxlint-disable-next-line require-await -- with sockets it takes a while
  async #close(listener: Bound): Promise<void> {
    for (const [name, each] of this.#listeners) if (each === listener) this.#listeners.delete(name);
  }

  /** The listener accepts before the dialler knows it. If the dial was cancelled by then, there is no link. */
  async #shake(address: string, options: DialOptions, lost: AbortSignal, step: () => void): Promise<Link> {
    const { verdict: first } = await this.#ask(address);
    step();
    const answer = reply(address, options, this.#options.entropy, answerOf(first));
    const { verdict, listener } = await this.#ask(address, answer);
    if (verdict.kind !== 'accepted') throw refusalOf(address, answerOf(verdict));
    const peer = answer.verify(answerOf(verdict));
    lost.throwIfAborted();
    const over = (): void => void this.links.delete(near);
    const { near, far } = memoryLinks(verdict.peer, peer, { ...this.#options, closing: defaults.connect, over });
    this.links.add(near);
    listener.options.accept(far);
    return near;
  }

  /** Sends one request and returns the answer after a round trip. */
  async #ask(address: string, shown?: CredentialHeaders): Promise<{ listener: Bound; verdict: Verdict }> {
    const host = authorityOf(address);
    await this.#roundTrip();
    const listener = this.#listeners.get(host);
    if (listener === undefined) throw dialFailed(address, Object.assign(new Error(host), { code: 'ECONNREFUSED' }));
    return { listener, verdict: listener.handshake.judge(requestTo(host, shown)) };
  }

  #roundTrip(): Promise<void> {
    const { clock, latency } = this.#options;
    return new Promise((resolve) => {
      if (latency > 0) clock.after(2 * latency, resolve);
      else clock.soon(resolve);
    });
  }
}

/** Creates an upgrade request for a listener. */
export function requestTo(host: string, { authorization, build }: Partial<CredentialHeaders> = {}): UpgradeRequest {
  return { host, origin: undefined, protocols: subprotocol, authorization, build };
}
