// Simulates several machines on one Linux host for tests, with links that can be slowed or cut.
import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { randomBytes } from 'node:crypto';
import { LatencyInjector } from './latency-injector.ts';
import { ip, ipBatch } from './ip.ts';
import type { Within } from './namespaces.ts';

/** The link between a machine and all others, in both directions. */
export interface LinkShape {
  /** Milliseconds each way. Default: none. */
  readonly delay?: number;
  /** Bytes per second. Default: what the machine can do. */
  readonly rate?: number;
  /**
   * The bytes that may queue before the rate limit; a router drops the rest. Default: 50 ms of traffic, at least 64
   * KiB.
   */
  readonly queue?: number;
}

export interface MachinesOptions {
  /** More names that all machines know, each with its addresses in the order in which they are tried. */
  readonly hosts?: Readonly<Record<string, readonly string[]>>;
}

/** The largest burst that passes a rate limit at once: a few packets. */
const burst = 16_384;

/**
 * How a network is cut. `drop`: packets vanish silently. `reset`: a process that sends on a connection gets a reset, as
 * from a router that has forgotten it; the other end gets nothing. `refuse`: new connections are reset too, as if
 * nothing listened.
 */
export type Cut = 'drop' | 'reset' | 'refuse';

/** Resets pass, since those of the rules themselves leave through the same hooks. */
const passReset = 'tcp flags & rst == rst accept';
const reject = 'meta l4proto tcp reject with tcp reset';

const cuts: Readonly<Record<Cut, readonly string[]>> = {
  drop: ['drop'],
  reset: [passReset, 'tcp flags & (syn | ack) == syn drop', reject],
  refuse: [passReset, reject],
};

const needed: readonly (readonly [command: string, packageName: string])[] = [
  ['ip', 'iproute2'],
  ['nft', 'nftables'],
  ['vde_switch', 'vde-switch'],
  ['wirefilter', 'vde-wirefilter'],
];

/**
 * Simulates several machines on this one: each is a network namespace with an address of its own, and a switch in one more
 * namespace joins them. Nothing that this machine has is touched. Processes are started with `within`, and must have ended before
 * `close`.
 */
export class Machines {
  readonly #tag: string = `muster-${randomBytes(4).toString('hex')}`;
  readonly #names: readonly string[];
  readonly #latencyInjectors: Map<string, LatencyInjector> = new Map();
  #cuts = 0;

  private constructor(names: readonly string[]) {
    this.#names = names;
  }

  /** Returns why this host cannot simulate machines, or undefined if it can. */
  static missing(): string | undefined {
    if (process.getuid?.() !== 0) return 'Only root can make network namespaces.';
    const missing = needed.filter(([command]) => spawnSync('which', [command], { stdio: 'ignore' }).status !== 0);
    if (missing.length > 0) return `Install ${missing.map(([, name]) => name).join(', ')}.`;
    const probe = new Machines([]);
    try {
      probe.#make();
      return undefined;
    } catch (error) {
      return `Network namespaces cannot be made: ${String(error)}`;
    } finally {
      probe.#remove();
    }
  }

  /** @throws ChaosError where they cannot be made; ask `missing` first. */
  static open(names: readonly string[], { hosts = {} }: MachinesOptions = {}): Machines {
    const machines = new Machines(names);
    try {
      machines.#make();
      machines.#writeHosts(hosts);
      return machines;
    } catch (error) {
      machines.#remove();
      throw error;
    }
  }

  /** The machine's address. It also has the name `NAME.internal`, on all of them. */
  address(name: string, family: 4 | 6 = 4): string {
    const number = this.#number(name);
    return family === 4 ? `10.77.0.${number}` : `fd77::${number}`;
  }

  /** Starts commands on a machine. */
  within(name: string): Within {
    const namespace = this.#namespace(name);
    return (command, words) => ['ip', ['netns', 'exec', namespace, command, ...words]];
  }

  /** Sets the latency and bandwidth between a machine and all others. This replaces the earlier setting. */
  async shape(name: string, { delay = 0, rate, queue = Math.max(65_536, (rate ?? 0) / 20) }: LinkShape): Promise<void> {
    await this.#latencyInjectors.get(name)?.close();
    this.#latencyInjectors.delete(name);
    const port = this.#port(name);
    const ends = [
      [this.#namespace(name), 'eth0'],
      [this.#hub, port],
    ] as const;
    for (const [namespace, device] of ends) {
      const words = ['netns', 'exec', namespace, 'tc', 'qdisc'];
      const limits = [
        'tbf',
        'rate',
        `${Math.round(rate ?? 0)}bps`,
        'burst',
        `${burst}`,
        'limit',
        `${Math.round(queue)}`,
      ];
      if (rate === undefined) spawnSync('ip', [...words, 'del', 'dev', device, 'root'], { stdio: 'ignore' });
      else ip(...words, 'replace', 'dev', device, 'root', ...limits);
    }
    if (delay > 0)
      this.#latencyInjectors.set(name, await LatencyInjector.open({ hub: this.#hub, bridge: 'br0', port, delay }));
  }

  /**
   * Blocks the incoming traffic of a machine, the outgoing traffic, or both. Returns a function that lifts the block.
   */
  cut(name: string, way: 'in' | 'out' | 'both', how: Cut = 'drop'): () => void {
    this.#cuts += 1;
    const table = `cut${this.#cuts}`;
    // All rules in one command, so that they apply at the same time.
    const nft = (...lines: string[]) => ip('netns', 'exec', this.#namespace(name), 'nft', lines.join('\n'));
    const hooks = [
      ['in', 'input', 'iifname'],
      ['out', 'output', 'oifname'],
    ] as const;
    const chains = hooks.flatMap(([chain, hook, device]) =>
      way !== 'both' && way !== chain
        ? []
        : [
            `add chain inet ${table} ${chain} { type filter hook ${hook} priority 0; }`,
            ...cuts[how].map((rule) => `add rule inet ${table} ${chain} ${device} eth0 ${rule}`),
          ],
    );
    nft(`add table inet ${table}`, ...chains);
    return () => void nft(`delete table inet ${table}`);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#latencyInjectors.values()].map((distance) => distance.close()));
    this.#remove();
  }

  #make(): void {
    const links = this.#names.flatMap((name) => [
      `link add ${this.#port(name)} type veth peer name eth0 address ${this.#hardware(name)} netns ${this.#namespace(name)}`,
      `link set ${this.#port(name)} master br0 up`,
    ]);
    ipBatch([`netns add ${this.#hub}`, ...this.#names.map((name) => `netns add ${this.#namespace(name)}`)]);
    ipBatch(['link set lo up', 'link add br0 type bridge', 'link set br0 up', ...links], this.#hub);
    for (const name of this.#names) {
      const others = this.#names.filter((other) => other !== name);
      ipBatch(
        [
          'link set lo up',
          `addr add ${this.address(name)}/24 dev eth0`,
          `addr add ${this.address(name, 6)}/64 dev eth0 nodad`,
          'link set eth0 up',
          // Otherwise the first packet would wait for an answer, and a cut machine would be told that nobody is there.
          ...others.flatMap((other) =>
            ([4, 6] as const).map(
              (family) =>
                `neigh add ${this.address(other, family)} lladdr ${this.#hardware(other)} nud permanent dev eth0`,
            ),
          ),
        ],
        this.#namespace(name),
      );
    }
  }

  /** Writes each machine's `hosts` and `resolv.conf`, which `ip netns exec` mounts over those of the host. */
  #writeHosts(hosts: Readonly<Record<string, readonly string[]>>): void {
    const known = { localhost: ['127.0.0.1', '::1'], ...hosts };
    const lines = [
      ...Object.entries(known).flatMap(([name, addresses]) => addresses.map((address) => `${address} ${name}`)),
      ...this.#names.map((name) => `${this.address(name)} ${name}.internal`),
    ];
    for (const name of this.#names) {
      mkdirSync(this.#files(name), { recursive: true });
      writeFileSync(`${this.#files(name)}/hosts`, `${lines.join('\n')}\n`);
      writeFileSync(`${this.#files(name)}/resolv.conf`, '');
    }
  }

  #remove(): void {
    for (const name of this.#names) rmSync(this.#files(name), { recursive: true, force: true });
    const all = [...this.#names.map((name) => this.#namespace(name)), this.#hub];
    for (const namespace of all) spawnSync('ip', ['netns', 'del', namespace], { stdio: 'ignore' });
  }

  get #hub(): string {
    return `${this.#tag}-hub`;
  }

  #number(name: string): number {
    const index = this.#names.indexOf(name);
    if (index < 0) throw new RangeError(`There is no machine "${name}"; there are ${this.#names.join(', ')}.`);
    return 11 + index;
  }

  #namespace(name: string): string {
    return `${this.#tag}-${this.#number(name)}`;
  }

  #port(name: string): string {
    return `v${this.#number(name)}`;
  }

  #hardware(name: string): string {
    return `02:00:00:00:77:${this.#number(name).toString(16).padStart(2, '0')}`;
  }

  #files(name: string): string {
    return `/etc/netns/${this.#namespace(name)}`;
  }
}
