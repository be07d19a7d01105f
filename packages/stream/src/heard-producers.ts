import { createHash } from 'node:crypto';
import type { Frame } from './frame.ts';

/** No id has it. */
const mark = '~';

/** The id of a producer that broadcasts. Its name travels in it, because released consumers would misread a further field or frame. */
export function idWithName(id: string, name: string | undefined): string {
  if (name === undefined) return id;
  return `${id}${mark}${createHash('sha256').update(name, 'utf16le').digest('base64url').slice(0, 16)}`;
}

/**
 * Decides when a topic that is only broadcast has ended: when at least `count` producers have ended it, and so has each one that was
 * heard and has no successor. Event systems that store messages know their producers, and decide that themselves.
 */
export class HeardProducers {
  readonly #count: number;
  readonly #known = new Set<string>();
  /** By name, or by id without one: the producer that was the last to appear. */
  readonly #latest = new Map<string, { readonly producer: string; hasEnded: boolean }>();

  constructor(count: number) {
    this.#count = count;
  }

  /** @returns whether the topic ends with this frame */
  hear({ producer, isEnd }: Pick<Frame, 'producer' | 'isEnd'>): boolean {
    const name = producer.slice(Math.max(0, producer.indexOf(mark)));
    if (!this.#known.has(producer)) this.#latest.set(name, { producer, hasEnded: false });
    this.#known.add(producer);
    const latest = this.#latest.get(name);
    if (!isEnd || latest?.producer !== producer) return false;
    latest.hasEnded = true;
    return this.#latest.size >= this.#count && [...this.#latest.values()].every(({ hasEnded }) => hasEnded);
  }
}
