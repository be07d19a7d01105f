// The code that all brokers of event streams share: heartbeats of producers, limits of retention, the interface for
// `muster topics`, and common errors.
import { ClusterError, messageOf, within, type Clock, type Timer } from '@muster/base';
import type { DurablePublisher, OpenOptions, Subscriber, TopicSettings } from './events.ts';
import { isRetryable } from './pause.ts';

/** Milliseconds. */
export const producerTimes = {
  /** The time between two heartbeats of a producer. */
  beat: 8_000,
  /** The time between two heartbeats while the broker is unreachable. */
  hurry: 500,
  /** The silence after which a producer counts as dead, and a later one succeeds it. */
  life: 30_000,
  /**
   * How long the broker must have worked at the end of that silence. After an outage, all producers look dead at first.
   */
  grace: 5_000,
  /**
   * The maximum gap between two polls of consumers. Above it, the broker may have been unavailable, and the grace period
   * restarts.
   */
  gap: 10_000,
} as const;

/** Sends a producer's heartbeats until it is cancelled. `refused` is called with errors that are not retryable. */
export function signsOfLife(clock: Clock, send: () => Promise<void>, refused?: (error: unknown) => void): Timer {
  let timer: Timer | undefined;
  const plan = (ms: number): void => {
    timer?.cancel();
    timer = clock.after(ms, () => {
      plan(producerTimes.beat);
      send().catch((error: unknown) => (isRetryable(error) ? timer && plan(producerTimes.hurry) : refused?.(error)));
    });
  };
  plan(producerTimes.beat);
  return {
    cancel() {
      timer?.cancel();
      timer = undefined;
    },
  };
}

/** Milliseconds for which `close` waits for a broker. */
const closeTimeout = 3_500;

/** Tracks the pending calls of `open`. A producer that stops waits for its own, which would otherwise register it afterwards. */
export class Openings {
  readonly #running = new Map<Promise<void>, string>();

  add(topic: string, producer: string | undefined, opening: Promise<void>): Promise<void> {
    this.#running.set(opening, `${producer} ${topic}`);
    return opening.finally(() => this.#running.delete(opening));
  }

  async settled(topic: string, producer: string): Promise<void> {
    await Promise.allSettled(
      [...this.#running].filter(([, of]) => of === `${producer} ${topic}`).map(([opening]) => opening),
    );
  }
}

/** The limits of acknowledged events that a topic keeps. Both are 0 if it keeps none. */
export interface Keep {
  readonly ms: number;
  readonly bytes: number;
}

export function limitsOf({ ms, bytes }: TopicSettings['keep'] = {}): Keep {
  if (!(ms ?? bytes) || bytes === 0) return { ms: 0, bytes: 0 };
  // JSON has no Infinity.
  return {
    ms: Math.min(ms ?? Infinity, Number.MAX_SAFE_INTEGER),
    bytes: Math.min(bytes ?? Infinity, Number.MAX_SAFE_INTEGER),
  };
}

/** The data that `muster topics` shows for a topic. */
export interface TopicReport {
  readonly topic: string;
  /** Stored events, also acknowledged ones. */
  readonly events: number;
  /** Producers that keep it open. */
  readonly producers: number;
  readonly groups: readonly { readonly group: string; readonly behind: number }[];
  /** It has a layout that can lose events, or its move has not finished. */
  readonly needsMove: boolean;
}

/** The interface that brokers offer to `muster topics`. It is not public. */
export interface Topics extends DurablePublisher, Subscriber {
  list(): Promise<readonly TopicReport[]>;
  describe(topic: string): Promise<TopicReport | undefined>;
  /** The values that only this group has needed are left to the next consumer of the topic. */
  removeGroup(topic: string, group: string): Promise<'removed' | 'unknown' | 'in use'>;
  /** Returns how many events it has moved; undefined if the topic needs no move. */
  move?(topic: string, signal?: AbortSignal): Promise<number | undefined>;
}

/** Gives up on a step of `close` that the broker does not answer. @throws ClusterError `unavailable` */
export function inTime<T>(work: Promise<T>, clock: Clock, name: string, ms: number = closeTimeout): Promise<T> {
  return within(work, { ms, clock, holdsProcess: true }, () => {
    const text = `The event system "${name}" has not answered within ${ms} ms.`;
    throw new ClusterError('unavailable', text, { detail: name });
  });
}

export function brokerClosed(name: string): ClusterError {
  return new ClusterError('closed', `The event system "${name}" was closed. Close its producers and consumers first.`);
}

/** The warning for a `close` that has not reached the broker. */
export function notHandedBack(topic: string, error: unknown): string {
  const cause = messageOf(error);
  return `A consumer of "${topic}" has closed without handing back its events, so its group gets them later. ${cause}`;
}

/** Reverses `encodeName`. A name that it has shortened ends in `…` and the start of its hash. */
export function decodeName(encoded: string): string {
  return encoded
    .replace(/(?:_[\da-f]{0,3})?__([\da-f]{8})[\da-f]{56}$/, '…$1')
    .replaceAll(/_([\da-f]{4})/g, (_, unit: string) => String.fromCharCode(Number.parseInt(unit, 16)));
}

/** Whether a producer counts on its events to wait for the first group. */
export function awaitsFirstGroup({ producer, keep, groups = [] }: OpenOptions): boolean {
  return producer !== undefined && keep === undefined && groups.length === 0;
}

/** The refusal of such a producer. Ending `keep` instead would delete the events that another one keeps for replay. */
export function keepRemains(topic: string): ClusterError {
  const text = `The topic "${topic}" has no group, and remembers the "keep" of another producer, so unread events would expire. Give this producer "groups", or the same "keep", or "keep: { ms: 0 }" to end it.`;
  return new ClusterError('bad_options', text, { detail: topic });
}

export function badPosition(position: string): ClusterError {
  const text = `from.position must be the position of an event of this event system; got ${JSON.stringify(position)}.`;
  return new ClusterError('bad_options', text);
}
