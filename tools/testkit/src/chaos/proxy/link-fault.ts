// The faults that the chaos proxy can apply to a connection: their types, their effects, and random schedules of them.
import type { Random } from '../../simulation/random.ts';
import type { Direction } from './proxy-direction.ts';
import type { Wire } from './wire.ts';

interface OneWay {
  /** Default: both. */
  readonly direction?: Direction;
}

/** Faults of a connection, as data. Times are in ms, sizes in bytes. */
export type LinkFault =
  | ({ readonly kind: 'latency'; readonly delay: number; readonly jitter?: number } & OneWay)
  /** Bytes per second. */
  | ({ readonly kind: 'bandwidth'; readonly rate: number } & OneWay)
  | ({ readonly kind: 'slice'; readonly bytes: number } & OneWay)
  /** Resets both ends after this number of bytes. Default: at once. */
  | { readonly kind: 'reset'; readonly after?: number; readonly direction?: Direction }
  /** Drops all bytes, and resets the connection after a time. */
  | { readonly kind: 'timeout'; readonly after: number }
  /** Only one end learns that the connection is over: the caller (`near`) or the node (`far`). */
  | { readonly kind: 'half-open'; readonly told: 'near' | 'far' }
  /** Drops all bytes. Neither end is told. */
  | ({ readonly kind: 'black-hole' } & OneWay)
  /** Bytes wait until the fault is healed, because TCP resends what a partition has dropped. */
  | ({ readonly kind: 'hold' } & OneWay)
  /** Records bytes for a while, then sends them a second time. */
  | { readonly kind: 'replay'; readonly bytes: number; readonly after: number; readonly direction: Direction }
  /** Flips one bit of the byte at this offset. */
  | { readonly kind: 'corrupt'; readonly after: number; readonly direction: Direction };

export type LinkFaultKind = LinkFault['kind'];

/** All kinds. */
export const linkFaultKinds: readonly LinkFaultKind[] = [
  'latency',
  'bandwidth',
  'slice',
  'reset',
  'timeout',
  'half-open',
  'black-hole',
  'hold',
  'replay',
  'corrupt',
];

/** Calls a function later. Closing the proxy cancels it. */
export type Later = (ms: number, act: () => void) => void;

/** Applies a fault to one connection. */
export function inflict(fault: LinkFault, wire: Wire, later: Later): void {
  const { direction } = fault as OneWay;
  const ways = direction === undefined ? [] : [direction];
  switch (fault.kind) {
    case 'latency':
      return wire.delay(fault.delay, fault.jitter ?? 0, ...ways);
    case 'bandwidth':
      return wire.limit(fault.rate, ...ways);
    case 'slice':
      return wire.sliced(fault.bytes, ...ways);
    case 'reset':
      return fault.after === undefined ? wire.reset() : wire.cutAfter(fault.direction ?? 'down', fault.after);
    case 'timeout':
      wire.blackHole();
      return later(fault.after, () => wire.reset());
    case 'half-open':
      return wire.halfOpen(fault.told);
    case 'black-hole':
      return wire.blackHole(...ways);
    case 'hold':
      return wire.hold(...ways);
    case 'replay':
      wire.record(fault.direction, fault.bytes);
      return later(fault.after, () => wire.replay(fault.direction));
    case 'corrupt':
      return wire.corruptAfter(fault.direction, fault.after);
  }
}

/** A fault with its start in ms after the schedule begins, and its duration, if it can be healed. */
export interface TimedFault {
  readonly at: number;
  readonly fault: LinkFault;
  readonly ms?: number;
}

export interface ScheduleOptions {
  /** The period in which faults start, in ms. */
  readonly duration: number;
  /** Number of faults. */
  readonly count: number;
  /** Kinds to choose from. Default: all. */
  readonly kinds?: readonly LinkFaultKind[];
}

/** Random faults in order. The same randomness gives the same faults. */
export function scheduleOf(random: Random, { duration, count, kinds = linkFaultKinds }: ScheduleOptions): TimedFault[] {
  const drawn = Array.from({ length: count }, () => ({
    at: Math.round(random.between(0, duration)),
    fault: drawFault(random, random.pick(kinds)),
    ms: Math.round(random.between(50, duration / 2)),
  }));
  return drawn.sort((a, b) => a.at - b.at);
}

/** A fault of this kind, with random values that disturb but do not last forever. */
export function drawFault(random: Random, kind: LinkFaultKind): LinkFault {
  const direction = random.pick(['up', 'down'] as const);
  switch (kind) {
    case 'latency':
      return { kind, delay: 5 + random.int(50), jitter: random.int(50) };
    case 'bandwidth':
      return { kind, rate: 20_000 + random.int(200_000) };
    case 'slice':
      return { kind, bytes: 1 + random.int(7) };
    case 'reset':
      return { kind, after: random.int(2_000), direction };
    case 'timeout':
      return { kind, after: 50 + random.int(500) };
    case 'half-open':
      return { kind, told: random.pick(['near', 'far'] as const) };
    case 'black-hole':
    case 'hold':
      return { kind, direction };
    case 'replay':
      return { kind, bytes: 1 + random.int(500), after: 50 + random.int(200), direction };
    case 'corrupt':
      return { kind, after: random.int(2_000), direction };
  }
}
