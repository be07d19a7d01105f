// Records the rows that a `BatchStream` has delivered, so that it can replay them.
import { eachOf } from './catalog/runs.ts';
import { BatchMeta } from './meta.ts';

/** Returns the rows of `meta` that have not been removed. */
export type Remaining = (meta: BatchMeta) => Promise<BatchMeta>;

/** A claim, and how many of its rows a loop has finished. */
interface Seen {
  readonly meta: BatchMeta;
  count: number;
}

/** After this many new claims, twice as many old ones are checked for removed rows, round robin. */
const checkEvery = 64;

/** Remembers the rows that a stream's loop has finished, in order, for `replay`. It forgets claims whose rows were all removed. */
export class SeenRows {
  readonly #remaining: Remaining;
  readonly #claims: Set<Seen> = new Set();
  #cursor: Iterator<Seen, undefined> = this.#claims.values();
  /** Several loops may run at a time. */
  readonly #known: WeakMap<BatchMeta, Seen> = new WeakMap();
  #added = 0;

  constructor(remaining: Remaining) {
    this.#remaining = remaining;
  }

  /** The first `count` rows of a claim are finished. */
  async add(meta: BatchMeta, count: number): Promise<void> {
    const known = this.#known.get(meta);
    if (known !== undefined) return void (known.count = count);
    const seen = { meta, count };
    this.#known.set(meta, seen);
    this.#claims.add(seen);
    // Claims that are not forgotten now are in the next round.
    if ((this.#added += 1) % checkEvery === 0) await this.#forgetRemoved().catch(() => undefined);
  }

  *parts(size: number): Generator<BatchMeta, void> {
    for (const { meta, count } of this.#claims)
      for (let at = 0; at < count; at += size) yield BatchMeta.slice(meta, at, Math.min(count, at + size));
  }

  async #forgetRemoved(): Promise<void> {
    const some: Seen[] = [];
    while (some.length < 2 * checkEvery) {
      const { value } = this.#cursor.next();
      if (value === undefined) break;
      some.push(value);
    }
    if (some.length < 2 * checkEvery) this.#cursor = this.#claims.values();
    const [first] = some;
    if (first === undefined) return;
    const rows = some.flatMap(({ meta }) => meta.rows);
    const left = new Set(eachOf((await this.#remaining({ ...first.meta, rows })).rows));
    for (const seen of some) if (!BatchMeta.rows(seen.meta).some((row) => left.has(row))) this.#claims.delete(seen);
  }
}
