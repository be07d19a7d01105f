/** Decides for a consumer when a broadcast topic has ended, from the end markers and heartbeats of its producers. */
import { createHash } from 'node:crypto';
import { producerTimes } from './brokers.ts';
import type { Frame } from './frame.ts';

/** Separates a producer's id from the hash of its name. No id contains this character. */
const mark = '~';

/**
 * The id of a producer that broadcasts. Its name travels in it, because consumers of earlier releases would misread a
 * further field.
 */
export function idWithName(id: string, name: string | undefined): string {
  if (name === undefined) return id;
  return `${id}${mark}${createHash('sha256').update(name, 'utf16le').digest('base64url').slice(0, 16)}`;
}

/** Milliseconds of one `tick`. */
export const tickEvery = 1_000;
/** Milliseconds for which a successor must be known. After an outage, each living producer is heard again within that time. */
const grace = producerTimes.beat + 2_000;

interface Heard {
  readonly producer: string;
  /** `open`: it sends no signs of life, so its silence means nothing. */
  state: 'open' | 'lives' | 'left' | 'ended';
  at: number;
  /** When the first producer without a name has appeared since this one was last heard. */
  succeeded?: number | undefined;
}

/**
 * Decides when a topic that is only broadcast has ended: when at least `count` producers have ended it, and so has each one that was
 * heard and has no successor. Event systems that store messages know their producers, and decide that themselves. Pure.
 */
export class EndOfTopicTracker {
  readonly #count: number;
  readonly #known = new Set<string>();
  /** By name, or by id without one: the producer that was the last to appear. */
  readonly #latest = new Map<string, Heard>();
  /** The producers in `#latest` that send heartbeats. */
  readonly #living = new Set<Heard>();
  #now = 0;

  constructor(count: number) {
    this.#count = count;
  }

  /** Whether `tick` can change anything. */
  get mayFallSilent(): boolean {
    return this.#living.size > 0;
  }

  /** @returns whether the topic ends with this frame */
  hear({ producer, isEnd, sign }: Pick<Frame, 'producer' | 'isEnd' | 'sign'>): boolean {
    const name = producer.slice(Math.max(0, producer.indexOf(mark)));
    if (!this.#known.has(producer) && sign !== 'left') this.#appear(producer, name);
    const heard = this.#latest.get(name);
    if (heard?.producer !== producer) return false;
    if (heard.state !== 'ended') heard.state = isEnd ? 'ended' : (sign ?? 'open');
    [heard.at, heard.succeeded] = [this.#now, undefined];
    if (heard.state === 'lives') this.#living.add(heard);
    else this.#living.delete(heard);
    return isEnd && this.#isOver();
  }

  /** The consumer has listened for `tickEvery`. @returns whether the topic ends now */
  tick(): boolean {
    const now = (this.#now += tickEvery);
    const dead = [...this.#living].filter(
      ({ at, succeeded = now }) => now - at > producerTimes.life && now - succeeded >= grace,
    );
    for (const heard of dead) this.#forget(heard);
    return dead.length > 0 && this.#isOver();
  }

  /** The consumer was disconnected and may have missed heartbeats, so every producer counts as just heard. */
  missed(): void {
    for (const heard of this.#living) heard.at = this.#now;
  }

  #appear(producer: string, name: string): void {
    if (name === producer) {
      const left = [...this.#latest.values()].find(({ state }) => state === 'left');
      if (left) this.#forget(left);
      for (const heard of this.#living) heard.succeeded ??= this.#now;
    }
    this.#known.add(producer);
    this.#latest.set(name, { producer, state: 'open', at: this.#now });
  }

  /** Forgets a producer. If it sends again, it keeps the topic open again. */
  #forget(heard: Heard): void {
    this.#known.delete(heard.producer);
    this.#latest.delete(heard.producer);
    this.#living.delete(heard);
  }

  #isOver(): boolean {
    return this.#latest.size >= this.#count && [...this.#latest.values()].every(({ state }) => state === 'ended');
  }
}
