// A simulated TCP connection. `Connection` joins two `SimLink`s, the ends that the real code uses like sockets. Each
// end sends through a `Flow`. This file models how connections end: by a close, a reset, a dead process, or silence.
import type { Link, LinkEnd, LinkHandler, Peer, Timer } from '@muster/rexi';
import { defaults } from '@muster/rexi';
import type { EventLoop } from '../simulation/event-loop.ts';
import type { Held, SimProcess } from '../simulation/sim-process.ts';
import type { Fin, Item, Sink } from './flow.ts';
import { Flow } from './flow.ts';
import type { Path } from './path.ts';

const reset: LinkEnd = { by: 'reset', code: 1006, reason: '' };
const vanished: LinkEnd = { by: 'silent', code: 1006, reason: 'ETIMEDOUT' };
/** How long a kernel repeats unacknowledged data, in ns. */
const tcpTimeout = 900e9;

/** Maximum size of the data that the kernels of both sides hold for one direction, in bytes. */
const kernelBuffer = 256 * 1024;

/** One side of a new connection. */
export interface Side {
  readonly process: SimProcess;
  /** The other side. */
  readonly peer: Peer;
}

/** A connection between two processes, as the network sees it: two ends and two flows. */
export class Connection {
  /** The dialling end, and the listening one. */
  readonly near: SimLink;
  readonly far: SimLink;
  /** The machines of the caller and the listener. */
  readonly name: string;
  readonly #loop: EventLoop;
  readonly #paths: { readonly out: Path; readonly back: Path };
  #lost = false;
  #holds = 0;

  constructor(loop: EventLoop, near: Side, far: Side, out: Path, back: Path, over: (connection: Connection) => void) {
    this.#loop = loop;
    this.#paths = { out, back };
    this.name = `${near.process.name} > ${far.process.name}`;
    let open = 2;
    const told = (): void => {
      open -= 1;
      if (open === 0) over(this);
    };
    const flow = (path: Path, sender: () => SimLink): Flow =>
      new Flow({
        loop,
        path,
        buffer: kernelBuffer,
        drained: () => sender().drained(),
        bounced: () => this.#back(path).travel(() => sender().learn(reset)),
        cut: () => this.reset(),
      });
    this.near = new SimLink(
      near,
      loop,
      flow(out, () => this.near),
      told,
    );
    this.far = new SimLink(
      far,
      loop,
      flow(back, () => this.far),
      told,
    );
    this.near.join(this.far, (end) => this.#tell(out, this.far, end));
    this.far.join(this.near, (end) => this.#tell(back, this.near, end));
  }

  get peak(): number {
    return Math.max(this.near.flow.peak, this.far.flow.peak);
  }

  /** Resets both ends. Data in transit arrives before that, unless the receiving end is paused. */
  reset(): void {
    const arrived = Math.max(this.near.flow.lastArrival, this.far.flow.lastArrival);
    this.#loop.after(arrived - this.#loop.now, () => {
      for (const link of [this.near, this.far]) link.learn(reset);
    });
  }

  /** Drops everything from here on. Only the named end, if any, is told. */
  vanish(told?: 'near' | 'far'): void {
    this.#lost = true;
    for (const link of [this.near, this.far]) {
      link.flow.destroy();
      if (this[told ?? 'near'] !== link || told === undefined) this.#loop.after(tcpTimeout, () => link.learn(vanished));
    }
    if (told !== undefined) this[told].learn(reset);
  }

  /** Holds both directions, including resets, until it has been released as often as it was held. */
  hold(): void {
    this.#holds += 1;
    for (const { flow } of [this.near, this.far]) flow.hold();
  }

  release(): void {
    this.#holds -= 1;
    for (const { flow } of [this.near, this.far]) flow.release();
  }

  #back(path: Path): Path {
    return path === this.#paths.out ? this.#paths.back : this.#paths.out;
  }

  /** Sends a reset. On a clogged or held path it is lost, and the other end only notices when it sends something. */
  #tell(path: Path, link: SimLink, end: LinkEnd): void {
    if (!this.#lost && this.#holds === 0 && !path.blocked) path.travel(() => link.learn(end));
  }
}

/** One end of a connection. It behaves like a socket. */
export class SimLink implements Link, Held, Sink {
  readonly peer: Peer;
  readonly process: SimProcess;
  /** The data from this end. */
  readonly flow: Flow;
  readonly #loop: EventLoop;
  readonly #told: () => void;
  #other: SimLink | undefined;
  #tellOther: (end: LinkEnd) => void = () => undefined;
  #handler: LinkHandler | undefined;
  #paused = false;
  /** How it has ended, or will end. The first reason is kept. */
  #end: LinkEnd | undefined;
  /** Its kernel has forgotten it. */
  #gone = false;
  #heardEnd = false;
  #closing: Timer | undefined;

  constructor({ process, peer }: Side, loop: EventLoop, flow: Flow, told: () => void) {
    this.process = process;
    this.peer = peer;
    this.flow = flow;
    this.#loop = loop;
    this.#told = told;
  }

  join(other: SimLink, tellOther: (end: LinkEnd) => void): void {
    this.#other = other;
    this.#tellOther = tellOther;
    other.flow.connect(this);
    this.process.holds(this);
  }

  /** The data for this end. */
  get incoming(): Flow {
    if (this.#other === undefined) throw new Error('A link has two ends: call join first.');
    return this.#other.flow;
  }

  get gone(): boolean {
    return this.#gone;
  }

  get queued(): number {
    return this.flow.queued;
  }

  handle(handler: LinkHandler): void {
    this.#handler = handler;
    this.#readSoon(); // In a later turn, because its owner may not be ready yet.
    const end = this.#end;
    if (this.#gone && end !== undefined) this.#loop.soon(() => this.process.enter('sockets', () => this.#hear(end)));
  }

  send(parts: readonly Uint8Array[]): void {
    if (this.#end !== undefined || this.process.isDead) return;
    this.flow.push(Buffer.concat(parts));
    this.process.sends();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#readSoon();
  }

  close(code: number, reason: string): void {
    if (this.#end !== undefined || this.process.isDead) return;
    this.#end = { by: 'self', code, reason };
    this.flow.push({ code, reason });
    this.#closing = this.process.clock.after(defaults.connect, () => this.#drop());
    this.#readSoon(); // Incoming data is dropped from here on, even if it is paused.
  }

  abort(reason: string): void {
    if (this.process.isDead) return;
    this.#end ??= { by: 'self', code: 1006, reason };
    this.#drop();
  }

  /** The kernel tells this end that the connection is over. */
  learn(end: LinkEnd): void {
    if (this.#gone) return;
    this.#end ??= end;
    this.#markGone();
    const known = this.#end;
    this.process.enter('sockets', () => this.#hear(known));
  }

  drained(): void {
    this.process.enter('sockets', () => this.#gone || this.#handler?.drained());
  }

  /**
   * The kernel closes the socket. Accepted data is still sent, followed by the end. If something is unread, the kernel resets
   * the connection instead. If the kernel is gone as well, nobody is told.
   */
  processDied(): void {
    if (this.#gone) return;
    this.#gone = true;
    this.#told();
    if (!this.process.machine.up) return this.flow.orphan();
    if (!this.incoming.hasUnread) return this.flow.finish({ code: 1006, reason: '' });
    this.flow.sever();
    this.#loop.after(this.flow.lastArrival - this.#loop.now, () => this.#tellOther(reset));
  }

  ready(): boolean {
    return this.#handler !== undefined && (!this.#paused || this.#end !== undefined);
  }

  take(item: Item): void {
    if (item instanceof Uint8Array) {
      if (this.#end !== undefined) return;
      this.#handler?.frame(item);
      return;
    }
    this.#closedBy(item);
  }

  awake(read: () => void): void {
    this.process.enter('sockets', read);
  }

  #readSoon(): void {
    this.#loop.soon(() => this.awake(() => this.incoming.read()));
  }

  /** The peer's close was read, so both sides are over. */
  #closedBy({ code, reason }: Fin): void {
    if (this.#gone) return;
    this.#end ??= { by: 'peer', code, reason };
    this.#markGone();
    this.#tellOther(reset);
    this.#hear(this.#end);
  }

  #drop(): void {
    if (this.#gone) return;
    this.#markGone();
    this.#tellOther(reset);
    const end = this.#end ?? reset;
    this.#loop.soon(() => this.process.enter('sockets', () => this.#hear(end)));
  }

  #markGone(): void {
    this.#gone = true;
    this.#closing?.cancel();
    this.flow.destroy();
    this.process.drops(this);
    this.#told();
  }

  /** All endings go through here. */
  #hear(end: LinkEnd): void {
    if (this.#heardEnd || this.#handler === undefined) return;
    this.#heardEnd = true;
    this.#handler.ended(end);
  }
}
