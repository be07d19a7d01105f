import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock, type Clock } from '@muster/base';
import { MemoryConnector, Store, StoreError } from '@muster/store';
import { manage } from '@muster/rigs/nats-servers';
import { command } from '@muster/rigs/redis-servers';
import { freePort, newFolder, start, startNats, startRedis } from '@muster/rigs/servers';
import type { TestServer } from '@muster/rigs/servers';
import { MemoryEvents, type DurablePublisher, type Subscriber } from '../../src/index.ts';
import { jetStream } from '../../src/nats/index.ts';
import { redisStreams } from '../../src/redis/index.ts';
import type { Outage } from './program.ts';

export type Kind = 'memory' | 'redis' | 'jetstream' | 'jetstream-3';

type Prefix = 'muster' | 'letters';

/** What a process has. Once it is dead, nothing that it does reaches broker or store. */
export interface Process {
  readonly events: DurablePublisher & Subscriber;
  /** Where dead letters go: `events`, or another event system on the same servers. */
  readonly letters: DurablePublisher & Subscriber;
  readonly store: Store;
  readonly clock: Clock;
  readonly isDead: boolean;
  die(): void;
  exit(): Promise<void>;
}

/** An object in the store: the value of event `n`, or its copy for a dead letter. */
export interface Stored {
  readonly n: number;
  readonly isCopy: boolean;
}

/** A value that names its event. */
export const valueOf = (n: number, size: number): Buffer => Buffer.alloc(size, `#${n}#`);
export const numberIn = (bytes: Uint8Array): number =>
  Number(/#(\d+)#/.exec(Buffer.from(bytes.subarray(0, 200)).toString('latin1'))?.[1]);

/** Repeats a call while servers choose their leaders, and clients find their way back. */
export async function insist<T>(call: () => Promise<T>, isTemporary = isRetryable): Promise<T> {
  for (let left = 200; ; left -= 1) {
    try {
      return await call();
    } catch (error) {
      if (left === 0 || !isTemporary(error)) throw error;
      await sleep(200);
    }
  }
}

export const isRetryable = (error: unknown): boolean => (error as { retryable?: boolean }).retryable === true;

/** The broker and the store of one program. */
export class World {
  readonly kind: Kind;
  readonly objects: Map<string, Stored> = new Map();
  isStoreAway = false;
  readonly #servers: readonly TestServer[];
  readonly #removed: (object: Stored) => void;
  readonly #memory = { muster: new MemoryEvents(), letters: new MemoryEvents() };
  readonly #connector = new MemoryConnector();
  readonly #processes: Process[] = [];
  readonly #relays: Server[] = [];
  #bringBack: (() => Promise<void> | void) | undefined;
  /** A server that is being started again. */
  #returning: Promise<void> | void = undefined;
  /** A program that has failed may still be in the middle of a step. */
  readonly #closed = new AbortController();

  static async open(kind: Kind, removed: (object: Stored) => void): Promise<World> {
    return new World(kind, await serversOf[kind](), removed);
  }

  private constructor(kind: Kind, servers: readonly TestServer[], removed: (object: Stored) => void) {
    this.kind = kind;
    this.#servers = servers;
    this.#removed = removed;
  }

  get isBrokerAway(): boolean {
    return this.#bringBack !== undefined;
  }

  async stopBroker(which: number, how: Outage): Promise<void> {
    const server = this.#servers[which % this.#servers.length] as TestServer;
    this.#bringBack = how === 'freeze' ? () => server.thaw() : () => server.revive();
    await (how === 'freeze' ? server.freeze() : server.kill(how));
  }

  async bringBack(): Promise<void> {
    this.#closed.signal.throwIfAborted();
    this.isStoreAway = false;
    await (this.#returning = this.#bringBack?.());
    this.#bringBack = undefined;
  }

  /** The keys by which Redis knows that consumers live. */
  async signsOfLife(): Promise<string[]> {
    return this.kind === 'redis' ? this.#redis<string[]>('KEYS', '*:alive:*') : [];
  }

  /** Spares the 30 s after which they expire. */
  async expire(signs: readonly string[]): Promise<void> {
    if (signs.length > 0) await this.#redis('DEL', ...signs);
  }

  async spawn(role: 'producer' | 'consumer', buriesElsewhere: boolean = false): Promise<Process> {
    this.#closed.signal.throwIfAborted();
    const life = { isDead: false, sockets: new Set<Socket>() };
    // A dead process is closed like any other, to free its timers. Nobody should wait for that.
    const clock: Clock = { ...systemClock, after: (ms, fire) => systemClock.after(life.isDead ? ms / 20 : ms, fire) };
    const ports = await Promise.all(this.#servers.map(({ port }) => this.#relay(port, life)));
    const open = (prefix: Prefix): Promise<Process['events']> =>
      insist(() => (this.#closed.signal.throwIfAborted(), this.#connect(ports, clock, prefix)));
    const events = await open('muster');
    const letters = buriesElsewhere
      ? await open('letters').catch((error: unknown) => events.close().then(() => Promise.reject(error)))
      : events;
    const process: Process = {
      events,
      letters,
      clock,
      store: new Store({ name: 'values', connector: this.#connectorOf(life, role === 'consumer') }),
      get isDead() {
        return life.isDead;
      },
      die() {
        life.isDead = true;
        for (const socket of life.sockets) socket.destroy();
      },
      exit: async () => {
        if (this.kind !== 'memory') await Promise.all([...new Set([events, letters])].map((one) => one.close()));
      },
    };
    this.#processes.push(process);
    return process;
  }

  async close(): Promise<void> {
    this.#closed.abort();
    for (const process of this.#processes) process.die();
    // The servers go first, since a process may hang.
    await Promise.allSettled([this.#returning]);
    await Promise.all(this.#servers.map((server) => server.stop()));
    for (const relay of this.#relays) relay.close();
    await Promise.allSettled([
      ...Object.values(this.#memory).map((one) => one.close()),
      ...this.#processes.map((process) => process.exit()),
    ]);
  }

  #redis<T>(...words: readonly string[]): Promise<T> {
    const send = (): Promise<T> => command<T>(this.#servers[0] as TestServer, ...words);
    return insist(send, () => true);
  }

  async #connect(ports: readonly number[], clock: Clock, prefix: Prefix): Promise<Process['events']> {
    const options = { clock, prefix: this.kind === 'redis' ? `${prefix}:` : prefix, report: () => {} };
    if (this.kind === 'memory') return this.#memory[prefix];
    if (this.kind === 'redis') return redisStreams({ ...options, url: `redis://127.0.0.1:${ports[0]}` });
    return jetStream({ ...options, servers: ports.map((port) => `nats://127.0.0.1:${port}`), replicas: ports.length });
  }

  /** A port that leads to a server for as long as a process lives. */
  async #relay(port: number, life: { readonly isDead: boolean; readonly sockets: Set<Socket> }): Promise<number> {
    const relay = createServer({ noDelay: true }, (near) => {
      if (life.isDead) return void near.destroy();
      const far = connect({ port, host: '127.0.0.1', noDelay: true });
      for (const [from, to] of [[near, far] as const, [far, near] as const]) {
        life.sockets.add(from);
        from.on('error', () => to.destroy()).pipe(to);
      }
    });
    this.#relays.push(relay);
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    return (relay.address() as AddressInfo).port;
  }

  /** The store as one process reaches it. */
  #connectorOf(life: { readonly isDead: boolean }, isCopy: boolean): MemoryConnector {
    const real = this.#connector;
    const reach = (): void => {
      if (life.isDead || this.isStoreAway) throw new StoreError('lost');
    };
    const calls: Pick<MemoryConnector, 'put' | 'get' | 'evict'> = {
      put: async (bytes, options) => {
        reach();
        const n = numberIn(bytes);
        const key = await real.put(bytes, options);
        this.objects.set(key, { n, isCopy });
        return key;
      },
      get: async (key, options) => (reach(), real.get(key, options)),
      evict: async (key, options) => {
        reach();
        const object = this.objects.get(key);
        this.objects.delete(key);
        if (object) this.#removed(object);
        return real.evict(key, options);
      },
    };
    return new Proxy(real, {
      get(_, name) {
        const member: unknown = Reflect.get(calls, name) ?? Reflect.get(real, name);
        return typeof member === 'function' ? member.bind(real) : member;
      },
    });
  }
}

const serversOf: Record<Kind, () => Promise<readonly TestServer[]>> = {
  memory: async () => [],
  redis: async () => [await startRedis(['--appendonly', 'yes', '--appendfsync', 'always'])],
  jetstream: async () => [await startNats()],
  'jetstream-3': startCluster,
};

/** Its servers do not tell clients of each other, or a dead process would get past its relays. */
async function startCluster(): Promise<readonly TestServer[]> {
  const routes = (await Promise.all([0, 1, 2].map(freePort))).map((port) => `127.0.0.1:${port}`);
  const all = JSON.stringify(routes.map((route) => `nats://${route}`));
  const starting = routes.map(async (route, n) => {
    const [port, dir] = [await freePort(), newFolder('nats')];
    const file = join(dir, 'nats.conf');
    writeFileSync(file, `cluster { name: c, listen: "${route}", routes: ${all}, no_advertise: true }`);
    const args = ['-c', file, '--name', n, '--addr', '127.0.0.1', '--port', port, '--jetstream', '--store_dir', dir];
    return start({ command: 'nats-server', args, dir, port, scheme: 'nats' });
  });
  try {
    const servers = await Promise.all(starting);
    const probe = (): Promise<unknown> => manage(servers, ({ streams }) => streams.add({ name: 'P', num_replicas: 3 }));
    await insist(probe, () => true);
    return servers;
  } catch (error) {
    await Promise.allSettled(starting.map(async (server) => (await server).stop()));
    throw error;
  }
}
