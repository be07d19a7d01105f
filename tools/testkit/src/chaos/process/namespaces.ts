// Gives the nodes and the coordinator of a chaos lab their own network namespaces, so that the kernel can drop their
// packets. A "cable" is the veth pair between the coordinator's namespace and that of a node.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { ChaosError } from '../chaos-error.ts';
import { ip } from './ip.ts';

/** The direction in which a cable is cut, seen from the coordinator's machine. */
export type Way = 'to' | 'from' | 'both';

/** Returns the command and arguments that start a command in a namespace. */
export type Within = (
  command: string,
  words: readonly string[],
) => readonly [command: string, words: readonly string[]];

/** No machine has this address, so frames to it are dropped silently, as by a firewall. */
const nobody = '02:00:00:00:00:01';
const home = 'c';

interface Cable {
  readonly id: string;
  /** The devices at its ends. */
  readonly near: string;
  readonly far: string;
  /** Number of frames sent at each end when it was cut there. */
  readonly cuts: Map<string, number>;
}

/**
 * Network namespaces for the coordinator's machine and for each node, with a cable from the first to each other one.
 * The network of this machine is not changed, and the namespaces disappear with their processes.
 */
export class Namespaces {
  readonly #tag: string = `muster-${randomBytes(4).toString('hex')}`;
  readonly #cables: Map<string, Cable> = new Map();
  readonly #made: string[] = [];
  #fired = false;

  /** @throws ChaosError if they cannot be created; this needs root. */
  constructor() {
    this.#make(home);
  }

  /** Whether a cut has dropped any frame. */
  get fired(): boolean {
    for (const cable of this.#cables.values()) this.#checkFired(cable);
    return this.#fired;
  }

  /** Creates a namespace with a cable for a node. Returns the node's address, which only this lab can reach. */
  add(id: string): string {
    const n = this.#cables.size + 1;
    const cable = { id, near: `10.213.${n}.1`, far: `10.213.${n}.2`, cuts: new Map<string, number>() };
    this.#make(id);
    ip('-n', this.#name(home), 'link', 'add', `v-${n}`, 'type', 'veth', 'peer', 'name', 'v-0', 'netns', this.#name(id));
    this.#cables.set(id, cable);
    for (const end of [home, id]) {
      ip(
        '-n',
        this.#name(end),
        'addr',
        'add',
        `${end === home ? cable.near : cable.far}/30`,
        'dev',
        this.#device(cable, end),
      );
      ip('-n', this.#name(end), 'link', 'set', this.#device(cable, end), 'up');
    }
    return cable.far;
  }

  /** Starts commands on a node or on the coordinator's machine. */
  within(id: string = home): Within {
    return (command, words) => ['nsenter', [`--net=/run/netns/${this.#name(id)}`, '--', command, ...words]];
  }

  /** Silently drops everything that is sent in this direction. */
  drop(id: string, way: Way): void {
    const cable = this.#cables.get(id);
    if (cable === undefined) throw new ChaosError(`The node "${id}" has no network namespace.`);
    const ends = way === 'both' ? [home, id] : [way === 'to' ? home : id];
    for (const end of ends) {
      cable.cuts.set(end, this.#sent(cable, end));
      const other = end === home ? cable.far : cable.near;
      const words = ['neigh', 'replace', other, 'lladdr', nobody, 'nud', 'permanent', 'dev', this.#device(cable, end)];
      ip('-n', this.#name(end), ...words);
    }
  }

  /** Repairs all cables. TCP sends lost data again. */
  heal(): void {
    for (const cable of this.#cables.values()) {
      this.#checkFired(cable);
      for (const end of cable.cuts.keys()) {
        const other = end === home ? cable.far : cable.near;
        ip('-n', this.#name(end), 'neigh', 'del', other, 'dev', this.#device(cable, end));
      }
      cable.cuts.clear();
    }
  }

  close(): void {
    for (const name of this.#made.splice(0)) spawnSync('ip', ['netns', 'del', name], { stdio: 'ignore' });
  }

  #make(id: string): void {
    ip('netns', 'add', this.#name(id));
    this.#made.push(this.#name(id));
    ip('-n', this.#name(id), 'link', 'set', 'lo', 'up');
  }

  #name(id: string): string {
    return `${this.#tag}-${id}`;
  }

  #device(cable: Cable, end: string): string {
    return end === home ? `v-${cable.near.split('.')[2]}` : 'v-0';
  }

  #checkFired(cable: Cable): void {
    for (const [end, before] of cable.cuts) this.#fired ||= this.#sent(cable, end) > before;
  }

  /** Number of frames that were sent at an end. */
  #sent(cable: Cable, end: string): number {
    const words = ['-n', this.#name(end), '-s', '-j', 'link', 'show', 'dev', this.#device(cable, end)];
    const [device] = JSON.parse(ip(...words)) as { readonly stats64: { readonly tx: { readonly packets: number } } }[];
    return device?.stats64.tx.packets ?? 0;
  }
}

/** Whether this process may create network namespaces and has the required commands. */
export function hasNamespaces(): boolean {
  if (spawnSync('nsenter', ['--version'], { stdio: 'ignore' }).status !== 0) return false;
  try {
    const probe = new Namespaces();
    try {
      probe.add('probe');
      return true;
    } finally {
      probe.close();
    }
  } catch {
    return false;
  }
}
