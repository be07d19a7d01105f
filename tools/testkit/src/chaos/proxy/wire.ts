// One connection through the chaos proxy, with a method for each fault. It reads the caller's role from the handshake.
import type { Socket } from 'node:net';
import { Random } from '../../simulation/random.ts';
import { now } from '../process/child.ts';
import type { Direction, DirectionFault } from './proxy-direction.ts';
import { ProxyDirection } from './proxy-direction.ts';

/** Events of a connection. */
export interface WireEvents {
  /** The handshake has told the caller's `role` and `from`. */
  readonly known?: (wire: Wire) => void;
  /** A fault has affected bytes of one direction. */
  readonly fired?: (
    wire: Wire,
    fault: DirectionFault | 'half-open',
    direction: Direction | undefined,
    bytes: number,
  ) => void;
  readonly closed?: (wire: Wire) => void;
}

/** One connection through the proxy. `up` leads to the node. */
export class Wire {
  /** `coordinator`, `guardian` or `peer`. Empty until the handshake has told it. */
  role = '';
  /** The caller's own name. Empty until the handshake has told it. */
  from = '';
  /** The caller's incarnation. Empty until the handshake has told it. */
  incarnation = '';
  /** When the caller closed the connection, in ms since the epoch. Undefined: it is open, or somebody else was first. */
  hungUpAt: number | undefined;
  open = true;
  /** Called with data for the node, until the role is known. */
  overheard: (chunk: string) => void = () => undefined;
  /** @internal Called with each chunk before it is forwarded or held. */
  tap: (direction: Direction, chunk: Buffer) => void = () => undefined;
  readonly #ends: Readonly<Record<Direction, { readonly from: Socket; readonly to: Socket }>>;
  readonly #ways: Readonly<Record<Direction, ProxyDirection>>;
  readonly #events: WireEvents;

  constructor(near: Socket, far: Socket, random: Random = new Random(0), events: WireEvents = {}) {
    this.#ends = { up: { from: near, to: far }, down: { from: far, to: near } };
    this.#events = events;
    this.#ways = { up: this.#way('up', random.fork('up')), down: this.#way('down', random.fork('down')) };
    for (const direction of ['up', 'down'] as const) this.#serve(direction);
  }

  passed(direction: Direction): number {
    return this.#ways[direction].passed;
  }

  /** Bytes that wait for the release. */
  heldBytes(direction: Direction): number {
    return this.#ways[direction].waiting;
  }

  /** Holds all bytes until the release. Nothing is lost. */
  hold(...directions: Direction[]): void {
    for (const way of this.#of(directions)) way.held = true;
  }

  release(...directions: Direction[]): void {
    for (const way of this.#of(directions)) way.release();
  }

  /** Drops all bytes from here on, and tells neither end: the connection is half open. */
  blackHole(...directions: Direction[]): void {
    for (const way of this.#of(directions)) way.black = true;
  }

  /** Resets both ends after this number of further bytes in this direction. */
  cutAfter(direction: Direction, bytes: number): void {
    this.#ways[direction].cutAt = this.#ways[direction].passed + bytes;
  }

  /** Limits the rate to this number of bytes per second. */
  limit(rate: number, ...directions: Direction[]): void {
    for (const way of this.#of(directions)) way.rate = Math.max(1, rate);
  }

  /** Delays each piece by this time in ms, and up to `jitter` more. */
  delay(ms: number, jitter = 0, ...directions: Direction[]): void {
    for (const way of this.#of(directions)) [way.latency, way.jitter] = [ms, jitter];
  }

  /** Splits data into pieces of at most this size. */
  sliced(bytes: number, ...directions: Direction[]): void {
    for (const way of this.#of(directions)) way.slice = Math.max(1, bytes);
  }

  /** Flips one bit of the byte after this number of further bytes. */
  corruptAfter(direction: Direction, bytes: number): void {
    this.#ways[direction].corruptAt = this.#ways[direction].passed + bytes;
  }

  /** Records this number of recent bytes for `replay`. */
  record(direction: Direction, bytes: number): void {
    this.#ways[direction].remember = bytes;
  }

  /** Sends the recorded bytes again. */
  replay(direction: Direction): void {
    this.#ways[direction].replay();
  }

  /** Inserts bytes of the test into the stream. */
  inject(direction: Direction, bytes: Uint8Array): void {
    this.#ways[direction].inject(bytes);
  }

  /** Ends the connection for one end only. What the other end sends is lost. */
  halfOpen(told: 'near' | 'far'): void {
    this.blackHole();
    this.#events.fired?.(this, 'half-open', undefined, 0);
    const socket = told === 'near' ? this.#ends.up.from : this.#ends.up.to;
    resetNow(socket);
  }

  /** Removes all faults. Lost bytes stay lost. */
  heal(): void {
    for (const way of this.#of([])) {
      [way.black, way.latency, way.jitter, way.rate, way.slice] = [false, 0, 0, Infinity, Infinity];
      [way.cutAt, way.corruptAt, way.remember] = [Infinity, Infinity, 0];
      way.release();
    }
  }

  /** Whether bytes of this connection were lost. */
  get lossy(): boolean {
    return this.open && this.#of([]).some(({ black }) => black);
  }

  /** Resets both ends as a fault. */
  reset(): void {
    if (this.open) this.#events.fired?.(this, 'reset', undefined, 0);
    this.cut();
  }

  /** Resets both ends. */
  cut(): void {
    const was = this.open;
    this.open = false;
    for (const socket of [this.#ends.up.from, this.#ends.up.to]) resetNow(socket);
    if (was) this.#events.closed?.(this);
  }

  #way(direction: Direction, random: Random): ProxyDirection {
    const { from, to } = this.#ends[direction];
    return new ProxyDirection(from, to, random, {
      fired: (fault, bytes) => this.#events.fired?.(this, fault, direction, bytes),
      cut: () => this.cut(),
      drained: () => void to.end(),
    });
  }

  #serve(direction: Direction): void {
    const { from } = this.#ends[direction];
    const way = this.#ways[direction];
    from.setNoDelay(true);
    for (const event of direction === 'up' ? ['end', 'error'] : [])
      from.on(event, () => (this.hungUpAt ??= this.open ? now() : undefined));
    from.on('error', () => this.cut());
    from.on('data', (chunk: Buffer) => {
      if (direction === 'up') this.#listen(chunk);
      this.tap(direction, chunk);
      way.take(chunk);
    });
    from.on('close', () => {
      const was = this.open;
      this.open = false;
      if (was) this.#events.closed?.(this);
      way.end();
    });
  }

  #listen(chunk: Buffer): void {
    if (this.role !== '') return;
    const text = chunk.toString('latin1');
    this.overheard(text);
    this.role = /role="?(\w+)/.exec(text)?.[1] ?? '';
    if (this.role === '') return;
    this.from = decodeURIComponent(/role="\w+", id="([^"]*)"/.exec(text)?.[1] ?? '');
    this.incarnation = /incarnation="(\w+)"/.exec(text)?.[1] ?? '';
    this.#events.known?.(this);
  }

  #of(directions: readonly Direction[]): ProxyDirection[] {
    return (directions.length === 0 ? (['up', 'down'] as const) : directions).map((each) => this.#ways[each]);
  }
}

/**
 * Does not call `resetAndDestroy`, which first waits until the peer has read everything, and a stopped peer never does.
 * If a reset comes while the socket is ending, the kernel rejects it. Node would then never close the handle, and spin at
 * the end of the process. Such a socket is closed without a reset.
 */
function resetNow(socket: Socket): void {
  const ending = socket.writableEnded && !socket.writableFinished;
  // `destroy` checks this property, which `resetAndDestroy` sets.
  if (!ending && !socket.connecting) Object.assign(socket, { resetAndClosing: true });
  socket.destroy();
}
