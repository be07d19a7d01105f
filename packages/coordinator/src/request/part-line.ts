import type { Part } from './part.ts';

/** Parts in the order of their turns, each at most once. The parts hold the links, since a Set would cost more than the value of one. */
export class PartLine {
  length = 0;
  #first: Part | undefined;
  #last: Part | undefined;

  /** A part that is in the line keeps its place. */
  add(part: Part): void {
    if (part === this.#last || part.behind !== undefined) return;
    if (this.#last === undefined) this.#first = part;
    else this.#last.behind = part;
    this.#last = part;
    this.length += 1;
  }

  shift(): Part | undefined {
    const part = this.#first;
    if (part === undefined) return undefined;
    this.#first = part.behind;
    part.behind = undefined;
    if (part === this.#last) this.#last = undefined;
    this.length -= 1;
    return part;
  }
}
