// Runs an object server, which keeps objects in memory for the processes of a machine.
// `serveObjects` binds the sockets. `ObjectServerHost` gives each connection a `ServerChannel` and a `ServerLink`,
// which pass calls to one shared `CallHandler`. `ServerLifetime` decides when the server ends.

import { within } from '@muster/base';
import { MetricsSnapshot, Registry, shared } from '@muster/metrics';
import type { Clock, Constants, Entropy, Identity, Link, Listener, Role, TlsOptions, Transport } from '@muster/rexi';
import { CloseCode, ClusterError, newIdentity } from '@muster/rexi';
import { CallHandler, type Spill } from './call-handler.ts';
import type { ObjectServerCoreStats } from './object-server-core.ts';
import { ServerChannel } from './server-channel.ts';
import { addressOfInstance, addressOfName } from './names.ts';
import { linkedPorts } from './linked-ports.ts';
import type { WhenFull } from './memory-evictor.ts';
import { ServerConnector } from './server-connector.ts';
import { ServerLink } from './server-link.ts';
import { ServerMemory, type MemorySharing } from './sharing.ts';
import { AnswerPolling } from './answer-polling.ts';
import { serverChunk, serverConstants } from './wire.ts';

export interface ObjectServerOptions {
  /** Its name, which must be unique among the user's servers on this machine. Default: `objects`. */
  readonly server?: string | undefined;
  /** The secret that its clients need, at least 16 bytes. */
  readonly secret: Uint8Array;
  /**
   * The address for other machines: `ws://host:port` or `wss://host:port`; port 0 selects a free one. Default: only
   * this machine can use it.
   */
  readonly listen?: string | undefined;
  /** The `host:port` that other machines use, if it differs. */
  readonly advertise?: string | undefined;
  readonly tls?: TlsOptions | undefined;
  /** Maximum size of all objects in memory in bytes, each with an additional 256. Default: 1 GiB. */
  readonly budget?: number | undefined;
  /** What to do when the memory is full. Default: `refuse`. */
  readonly whenFull?: WhenFull | undefined;
  /** The store for `spill`. It is closed with the server. */
  readonly spill?: ServerSpill | undefined;
  /** Maximum size of an object in bytes. Default: the budget, but at most 1 GiB. */
  readonly largest?: number | undefined;
}

/** The store to which a server spills objects while it runs. */
export interface ServerSpill extends Spill {
  /** Called when the server has locked its name, before it spills anything. */
  begin?(server: string): Promise<void>;
  close(): Promise<void>;
}

export interface ServerSeams {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
  /** The ID of the server's user. */
  readonly user: number;
  /** Shares memory with clients on this machine. Default: only the socket is used. */
  readonly memory?: MemorySharing | undefined;
  /** A clock whose `soon` is a tick of the event loop. With it, the server polls for fast calls. Default: it sleeps. */
  readonly turns?: Clock | undefined;
}

/** An object server of this process. */
export interface ObjectServer {
  readonly instance: string;
  /** The address for other machines, if any. */
  readonly address: string | undefined;
  readonly largest: number;
  stats(): ObjectServerCoreStats;
  /** The metrics of the server and of the stores in its process, for Prometheus. */
  metrics(): MetricsSnapshot;
  /** The URL of the metrics, e.g. `http://127.0.0.1:7181/metrics`. Undefined: they are not served. */
  readonly metricsUrl?: string | undefined;
  /** Its owner has ended. The server ends too, unless a client has asked it to stay. */
  orphaned(): void;
  /** Ends the server. Waiting clients get `server_gone`. May be called twice. */
  close(): Promise<void>;
  /** Resolves when it has ended. */
  readonly closed: Promise<void>;
}

/** Time in ms for informing clients about the end. */
const closeTimeout = 500;
/**
 * A client that is busy, e.g. with a job, neither sends nor reads for a long time. The kernel reports the death of a
 * client at once on this machine, and after this time if its machine was lost.
 */
const clients: Constants = { ...serverConstants, write: 15 * 60_000 };
/** If more bytes than this wait for a client, no more calls are read from it. */
const maxQueued = 16 * 2 ** 20;
const peers: readonly Role[] = ['peer'];

/** Maximum number of holders. */
const maxHolders = 1_024;

/** Decides how long a server lives: as long as it has an owner, or until all requested times have expired. */
export class ServerLifetime {
  readonly #holders = new Map<string, number>();
  #owned: boolean;

  /** @param owned whether the server ends with an owner */
  constructor(owned: boolean) {
    this.#owned = owned;
  }

  /** The owner has ended. */
  orphaned(): void {
    this.#owned = false;
  }

  /** Keeps the server running until this time for this holder. A past time ends the request. */
  hold(holder: string, until: number, now: number): void {
    this.#holders.delete(holder);
    if (until > now && this.#holders.size < maxHolders) this.#holders.set(holder, until);
  }

  /** When the server should end: now, at the earliest at this time, or undefined if unknown. */
  over(now: number): number | undefined {
    if (this.#owned) return undefined;
    return Math.max(now, ...this.#holders.values());
  }
}

/**
 * Serves objects to all processes of this machine, and to others if it has an address. Binding its name is the lock, so
 * there can be no second server before this process has ended.
 * @throws ClusterError `bad_options`, with the detail `EADDRINUSE` if the server exists already
 */
export async function serveObjects(options: ObjectServerOptions, seams: ServerSeams): Promise<ObjectServer> {
  const { server: name = 'objects', secret, listen, advertise, budget = 2 ** 30, whenFull = 'refuse' } = options;
  const { largest = Math.min(budget, 2 ** 30), spill } = options;
  const { clock, entropy, transport, user } = seams;
  if ((whenFull === 'spill') !== (spill !== undefined)) {
    throw new ClusterError('bad_options', 'A server that spills needs a place to spill to, and no other has one.');
  }
  const identity = newIdentity('worker', name, entropy);
  const others = linkedPorts({ ...seams, secret, home: { instance: identity.incarnation, address: undefined } });
  const reader = new ServerConnector({
    config: { kind: 'server', name: 'peers' },
    ports: others,
    largest,
    clock,
    entropy,
  });
  let ready = (_word: object): void => {};
  const helloAnswer = new Promise<object>((resolve) => (ready = resolve));
  const callHandler: CallHandler = new CallHandler({
    budget,
    whenFull,
    clock,
    spill,
    fetch: (key, signal) => reader.fetch(key, { signal }),
    hold: (holder, ms) => host.hold(holder, ms),
    hello: () => helloAnswer,
  });
  const host: ObjectServerHost = new ObjectServerHost({
    clock,
    identity,
    largest,
    callHandler,
    memory: seams.memory,
    polling: seams.turns && new AnswerPolling(seams.turns),
    ends: [() => reader.close(), () => spill?.close()],
  });
  const accept = (link: Link): void => host.accept(link);
  const listening = { identity, secret, accept, roles: peers };
  try {
    // The name comes first because it is the lock. The server answers there when it is ready.
    await host.bind(transport.listen(addressOfName(user, name), listening));
    await host.bind(transport.listen(addressOfInstance(identity.incarnation), listening));
    const names = advertise === undefined ? {} : { advertise: [advertise] };
    const beyond =
      listen === undefined ? undefined : await host.bind(transport.listen(listen, { ...listening, ...names }));
    const address = beyond && reached(beyond.address, advertise);
    await spill?.begin?.(name);
    ready({ address, largest });
    return host.served(address);
  } catch (error) {
    await host.close();
    throw error;
  }
}

function reached(address: string, advertise: string | undefined): string {
  return advertise === undefined ? address : `${address.slice(0, address.indexOf('://'))}://${advertise}`;
}

interface ObjectServerHostOptions {
  readonly clock: Clock;
  readonly identity: Identity;
  readonly largest: number;
  readonly callHandler: CallHandler;
  readonly memory: MemorySharing | undefined;
  readonly polling: AnswerPolling | undefined;
  /** Resources that end with the server. */
  readonly ends: readonly (() => Promise<void> | undefined)[];
}

/** The listeners and connections of one server, and its lifetime. */
class ObjectServerHost {
  readonly #options: ObjectServerHostOptions;
  readonly #lifetime = new ServerLifetime(true);
  readonly #listeners: Listener[] = [];
  readonly #channels = new Set<ServerChannel>();
  readonly #ended: Promise<void>;
  #allLeft: () => void = () => {};
  #resolveEnded: () => void = () => {};
  #closing: Promise<void> | undefined;

  constructor(options: ObjectServerHostOptions) {
    this.#options = options;
    this.#ended = new Promise((resolve) => (this.#resolveEnded = resolve));
  }

  async bind(listening: Promise<Listener>): Promise<Listener> {
    const listener = await listening;
    this.#listeners.push(listener);
    return listener;
  }

  hold(holder: string, ms: number): void {
    const now = this.#options.clock.now();
    this.#lifetime.hold(holder, now + ms, now);
    this.#options.clock.soon(() => this.#checkLifetime()); // After the current answer was sent.
  }

  accept(link: Link): void {
    if (this.#closing) return link.abort('the server ends');
    const { clock, callHandler, largest, polling } = this.#options;
    const memory = this.#options.memory && new ServerMemory(this.#options.memory, (rings) => channel.share(rings));
    const served = new ServerLink({
      callHandler,
      send: (message) => {
        channel.send(message);
        if (message.type === 'response') polling?.asked();
      },
      largest,
      chunk: serverChunk,
      memory,
    });
    const channel: ServerChannel = new ServerChannel(link, {
      clock,
      constants: clients,
      message: (message) => {
        if (message.type !== 'heartbeat') polling?.answered();
        served.receive(message);
      },
      maxQueued,
      ended: () => {
        this.#channels.delete(channel);
        served.closed();
        memory?.close();
        if (this.#channels.size === 0) this.#allLeft();
      },
    });
    this.#channels.add(channel);
  }

  served(address: string | undefined): ObjectServer {
    const { identity, callHandler, largest } = this.#options;
    return {
      instance: identity.incarnation,
      address,
      largest,
      stats: () => callHandler.stats(),
      metrics: () => serverMetrics(() => callHandler.stats()),
      orphaned: () => {
        this.#lifetime.orphaned();
        this.#checkLifetime();
      },
      close: () => this.close(),
      closed: this.#ended,
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#end();
    return this.#closing;
  }

  /** Checks whether the server should end now or later. */
  #checkLifetime(): void {
    const { clock } = this.#options;
    const over = this.#lifetime.over(clock.now());
    if (over === undefined || this.#closing) return;
    if (over <= clock.now()) void this.close();
    else clock.after(over - clock.now(), () => this.#checkLifetime());
  }

  /** Resolves when all clients were informed, or after a timeout. */
  #clientsGone(): Promise<void> {
    if (this.#channels.size === 0) return Promise.resolve();
    const allLeft = new Promise<void>((resolve) => (this.#allLeft = resolve));
    return within(allLeft, { ms: closeTimeout, clock: this.#options.clock });
  }

  async #end(): Promise<void> {
    const { callHandler, ends } = this.#options;
    callHandler.close();
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    for (const channel of this.#channels) channel.close(CloseCode.goAway, 'the object server ends');
    await this.#clientsGone();
    for (const end of ends) await end();
    this.#resolveEnded();
  }
}

/** The metrics of an object server: its objects, and the stores of its process. */
function serverMetrics(stats: () => ObjectServerCoreStats): MetricsSnapshot {
  const { objects, pending, borrows, waiters, used, budget } = stats();
  const registry = new Registry();
  registry.observed('muster_object_server_objects', () => objects);
  registry.observed('muster_object_server_futures', () => pending);
  registry.observed('muster_object_server_borrows', () => borrows);
  registry.observed('muster_object_server_waiters', () => waiters);
  registry.observed('muster_object_server_bytes', () => used);
  registry.observed('muster_object_server_budget_bytes', () => budget);
  return new MetricsSnapshot([...registry.collect(), ...shared.collect()]);
}
