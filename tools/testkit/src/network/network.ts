// The simulation's network. It gives each simulated process a `Transport` that listens and dials with the real
// handshake.
import type { DialOptions, Entropy, Link, Listener, ListenOptions, Transport } from '@muster/rexi';
import { ownBuild, peerOf } from '@muster/rexi';
import type { HandshakeAnswer, CredentialHeaders } from '@muster/rexi/testing';
import {
  answerOf,
  authority,
  authorityOf,
  authoritySet,
  dialFailed,
  HandshakeAcceptor,
  hostAndPort,
  listenFailed,
  race,
  reply,
  requestTo,
  unwelcome,
} from '@muster/rexi/testing';
import type { EventLoop } from '../simulation/event-loop.ts';
import type { Machine } from '../simulation/machine.ts';
import type { Random } from '../simulation/random.ts';
import type { SimProcess } from '../simulation/sim-process.ts';
import { Connection } from './connection.ts';
import { Path } from './path.ts';

interface BoundListener {
  readonly handshake: HandshakeAcceptor;
  readonly options: ListenOptions;
  readonly process: SimProcess;
}

/** The answer to a request, and the dialling end of the link, if one was created. */
interface Answered {
  readonly answer: HandshakeAnswer;
  readonly link?: Link;
}

/** A process that is cut off from one machine, and the actions that wait for the end of that. */
interface CutOff {
  readonly applies: (dialler: SimProcess, machine: string) => boolean;
  readonly held: Set<Connection>;
  readonly asking: (() => void)[];
}

/** Time in ns between two polls of connections that are not idle. */
const pollAgain = 5e6;

/** A network of machines: the real handshake over simulated paths, and connections with all kinds of faults. */
export class Network {
  /** Connections that at least one end considers open, oldest first. */
  readonly connections: Set<Connection> = new Set();
  /** The maximum number of bytes that ever waited for a kernel, over all connections. */
  peak = 0;
  readonly #loop: EventLoop;
  readonly #random: Random;
  readonly #entropy: Entropy;
  readonly #machines: Map<string, Machine> = new Map();
  readonly #paths: Map<string, Path> = new Map();
  readonly #listeners: Map<string, BoundListener> = new Map();
  readonly #cutOffs: Set<CutOff> = new Set();
  #port = 40_000;

  constructor(loop: EventLoop, random: Random, entropy: Entropy) {
    this.#loop = loop;
    this.#random = random;
    this.#entropy = entropy;
  }

  add(machine: Machine): void {
    this.#machines.set(machine.name, machine);
  }

  path(from: string, to: string): Path {
    const name = `${from} > ${to}`;
    const known = this.#paths.get(name);
    if (known !== undefined) return known;
    const path = new Path(this.#loop, this.#random.fork(name), this.#machine(from), this.#machine(to));
    this.#paths.set(name, path);
    return path;
  }

  /** The machine is up again, so waiting data for it is sent. */
  booted(name: string): void {
    for (const path of this.#paths.values()) if (path.from.name === name || path.to.name === name) path.wake();
  }

  /**
   * Cuts off these processes from a machine, including later connections. Other processes are not affected. Returns a function
   * that ends this. Nothing is lost, because TCP sends the data again.
   */
  cutOff(applies: (dialler: SimProcess, machine: string) => boolean): () => void {
    const one: CutOff = { applies, held: new Set(), asking: [] };
    this.#cutOffs.add(one);
    for (const connection of this.connections) if (isHit(one, connection)) hold(one, connection);
    return () => {
      if (!this.#cutOffs.delete(one)) return;
      for (const connection of one.held) connection.release();
      for (const ask of one.asking) ask();
    };
  }

  /** Calls `run` at a moment at which nothing is under way on any connection of the process, or unread. */
  whenIdle(process: SimProcess, run: () => void): void {
    const own = [...this.connections].filter(({ near }) => near.process === process && !near.gone);
    if (own.every(({ near, far }) => near.flow.isIdle && far.flow.isIdle)) run();
    else if (!process.isDead) this.#loop.after(pollAgain, () => this.whenIdle(process, run));
  }

  /** Number of links to a node that a coordinator's process considers open. */
  linksOf(process: SimProcess, node: string): number {
    return [...this.connections].filter(
      ({ near, far }) =>
        near.process === process && !near.gone && far.process.machine.name === node && far.peer.role === 'coordinator',
    ).length;
  }

  /** A process's transport. Addresses name machines: `ws://w1:7101`. */
  transport(process: SimProcess): Transport {
    return {
      dial: (address, options) =>
        race(process.clock, address, options, (lost) => this.#handshake(process, address, options, lost)),
      listen: (address, options) => this.#listen(process, address, options),
    };
  }

  #machine(name: string): Machine {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw new Error(`The simulation has no machine "${name}".`);
    return machine;
  }

  // oxlint-disable-next-line require-await -- a wrong address must reject, as with sockets
  async #listen(process: SimProcess, address: string, options: ListenOptions): Promise<Listener> {
    const { host, port } = hostAndPort(authorityOf(address));
    const name = authority(host, port || this.#port++);
    if (this.#listeners.has(name)) throw listenFailed(address, Object.assign(new Error(name), { code: 'EADDRINUSE' }));
    const names = authoritySet([name, ...(options.advertise ?? [])]);
    const { clock } = process;
    const handshake = new HandshakeAcceptor({ ...options, clock, entropy: this.#entropy, authorities: () => names });
    const booth = { handshake, options, process };
    const close = (): void => {
      for (const [known, each] of this.#listeners) if (each === booth) this.#listeners.delete(known);
    };
    for (const each of names) this.#listeners.set(each, booth);
    process.holds({ processDied: close });
    return { address: `ws://${name}`, close: () => Promise.resolve(close()) };
  }

  /** The listener accepts before the caller knows it. */
  async #handshake(process: SimProcess, address: string, options: DialOptions, lost: AbortSignal): Promise<Link> {
    const first = await this.#ask(process, address);
    lost.throwIfAborted();
    const shown = reply(address, options, this.#entropy, first.answer);
    const { answer, link } = await this.#ask(process, address, shown);
    if (link === undefined) throw unwelcome(address, answer);
    try {
      shown.verify(answer);
      lost.throwIfAborted();
    } catch (error) {
      link.abort('the dial was over');
      throw error;
    }
    return link;
  }

  /** Makes `other` lead to the listener at `address`, like a port mapping that the listener does not know. */
  alias(other: string, address: string): void {
    const booth = this.#listeners.get(authorityOf(address));
    if (booth !== undefined) this.#listeners.set(authorityOf(other), booth);
  }

  /** A single handshake request, and its answer. */
  async request(process: SimProcess, address: string, shown?: CredentialHeaders): Promise<HandshakeAnswer> {
    const { answer, link } = await this.#ask(process, address, shown);
    link?.abort('nobody wanted it');
    return answer;
  }

  /** Sends a request to the listening process, and returns its answer. */
  #ask(process: SimProcess, address: string, shown?: CredentialHeaders): Promise<Answered> {
    const host = authorityOf(address);
    const target = this.#listeners.get(host)?.process.machine.name ?? hostAndPort(host).host;
    const out = this.path(process.machine.name, target);
    const back = this.path(target, process.machine.name);
    return new Promise((resolve, reject) => {
      const home = (run: () => void): void => back.travel(() => process.enter('sockets', run));
      this.#whenFree(process, target, () => {
        const booth = this.#listeners.get(host);
        if (booth === undefined) {
          return home(() => reject(dialFailed(address, Object.assign(new Error(host), { code: 'ECONNREFUSED' }))));
        }
        booth.process.enter('sockets', () => {
          const answered = this.#judge(booth, process, requestTo(host, shown), [out, back]);
          home(() => resolve(answered));
        });
      });
    });
  }

  /** Calls `arrived` when a request of the process arrives, which may be after it is no longer cut off. */
  #whenFree(process: SimProcess, machine: string, arrived: () => void): void {
    const cut = [...this.#cutOffs].find(({ applies }) => applies(process, machine));
    if (cut !== undefined) cut.asking.push(() => this.#whenFree(process, machine, arrived));
    else this.path(process.machine.name, machine).travel(arrived);
  }

  #judge(
    { handshake, options: { accept, identity }, process: listener }: BoundListener,
    dialler: SimProcess,
    request: Parameters<HandshakeAcceptor['judge']>[0],
    [out, back]: readonly [Path, Path],
  ): Answered {
    const verdict = handshake.judge(request);
    if (verdict.kind !== 'accepted') return { answer: answerOf(verdict) };
    const connection = new Connection(
      this.#loop,
      {
        process: dialler,
        peer: peerOf({ ...identity, role: 'worker' }, ownBuild),
      },
      { process: listener, peer: verdict.peer },
      out,
      back,
      (over) => {
        this.connections.delete(over);
        this.peak = Math.max(this.peak, over.peak);
      },
    );
    this.connections.add(connection);
    for (const cut of this.#cutOffs) if (isHit(cut, connection)) hold(cut, connection);
    accept(connection.far);
    return { answer: answerOf(verdict), link: connection.near };
  }
}

function isHit({ applies }: CutOff, { near, far }: Connection): boolean {
  return applies(near.process, far.process.machine.name);
}

function hold({ held }: CutOff, connection: Connection): void {
  connection.hold();
  held.add(connection);
}
