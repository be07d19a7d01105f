// A tournament tree that picks the next row in an ordered merge of a request's parts. Each source has a seat, which is
// a leaf; each inner node is a match, which the lower key wins.
import type { Compare } from '../contract/options.ts';

/** An order of keys. Most comparisons are decided by a number, which is many times faster than a date or a function. */
export interface KeyOrder<K> {
  /** A key with a lower measure comes first. Never NaN. */
  readonly measure: (key: K) => number;
  /** Decides between keys with the same measure. */
  readonly compare: Compare<K>;
}

interface Head<S, K> {
  readonly source: S;
  readonly rank: number;
  key: K;
}

/** In place of a seat: there is no source. */
const nobody = -1;

/**
 * A tournament between the first rows of sources, for a k-way merge. The next row of the winner takes one comparison for each round, where
 * a priority queue takes up to two.
 */
export class TournamentTree<S, K> {
  readonly #order: KeyOrder<K>;
  /** By seat. Their number is a power of two. */
  readonly #heads: (Head<S, K> | undefined)[] = [undefined];
  readonly #free: number[] = [0];
  /** The seat that has won each match. Match 1 is the final, 2n and 2n + 1 lead to match n, and the second half are the seats themselves. */
  #winners: Int32Array = new Int32Array(2).fill(nobody);
  /** The measure of each winner. */
  #measures: Float64Array = new Float64Array(2).fill(Infinity);
  /** The runner-up among the seats with the winner's measure. Known only while one source wins again and again. */
  #second: number = nobody;

  constructor(order: KeyOrder<K>) {
    this.#order = order;
  }

  /** Adds a source. Equal keys are ordered by rank, so that the result is deterministic. */
  add(source: S, rank: number, key: K): void {
    if (this.#free.length === 0) this.#grow();
    const seat = this.#free.pop() as number;
    this.#heads[seat] = { source, rank, key };
    this.#play(seat, seat, this.#order.measure(key));
  }

  top(): { readonly source: S; readonly key: K } | undefined {
    const seat = this.#winners[1] as number;
    return seat === nobody ? undefined : this.#heads[seat];
  }

  /** The source at the top has a new first row. Where it has many in a row, each takes one call of `compare`, which may be slow. */
  replaceTop(key: K): void {
    const seat = this.#winners[1] as number;
    (this.#heads[seat] as Head<S, K>).key = key;
    const measure = this.#order.measure(key);
    const isSame = measure === this.#measures[1];
    if (isSame && this.#second !== nobody && this.#isBefore(seat, this.#second)) return;
    this.#play(seat, seat, measure);
    if (isSame && this.#winners[1] === seat) this.#findSecond(seat);
  }

  /** The source at the top has no row now. */
  removeTop(): void {
    this.#vacate(this.#winners[1] as number);
  }

  remove(source: S): void {
    this.#vacate(this.#heads.findIndex((head) => head?.source === source));
  }

  #vacate(seat: number): void {
    if (seat === nobody) return;
    this.#heads[seat] = undefined;
    this.#free.push(seat);
    this.#play(seat, nobody, Infinity);
  }

  /**
   * Plays the matches from this seat to the final. The winner is computed without a branch, which would often
   * mispredict.
   */
  #play(seat: number, entrant: number, entrantMeasure: number): void {
    const winners = this.#winners;
    const measures = this.#measures;
    let match = this.#heads.length + seat;
    let winner = (winners[match] = entrant);
    let measure = (measures[match] = entrantMeasure);
    for (; match > 1; match >>= 1) {
      const other = measures[match ^ 1] as number;
      let won = match ^ Number(other < measure);
      if (other === measure && this.#isBefore(winners[match ^ 1] as number, winner)) won = match ^ 1;
      winner = winners[match >> 1] = winners[won] as number;
      measure = measures[match >> 1] = measures[won] as number;
    }
    this.#second = nobody;
  }

  /** Finds the runner-up, which is one of the seats that the winner has beaten. */
  #findSecond(top: number): void {
    for (let match = this.#heads.length + top; match > 1; match >>= 1) {
      const beaten = this.#winners[match ^ 1] as number;
      if (this.#measures[match ^ 1] === this.#measures[1] && this.#isBefore(beaten, this.#second))
        this.#second = beaten;
    }
  }

  #isBefore(seat: number, otherSeat: number): boolean {
    if (seat === nobody || otherSeat === nobody) return seat !== nobody;
    const a = this.#heads[seat] as Head<S, K>;
    const b = this.#heads[otherSeat] as Head<S, K>;
    const order = this.#order.compare(a.key, b.key);
    return order < 0 || (order === 0 && a.rank < b.rank);
  }

  /** Doubles the seats. The tournament so far becomes the first half of the new one. */
  #grow(): void {
    const seats = this.#heads.length;
    this.#winners = asFirstHalf(this.#winners, new Int32Array(4 * seats).fill(nobody));
    this.#measures = asFirstHalf(this.#measures, new Float64Array(4 * seats).fill(Infinity));
    for (let seat = 2 * seats - 1; seat >= seats; seat -= 1) {
      this.#heads.push(undefined);
      this.#free.push(seat);
    }
  }
}

/** Copies each round of matches into a tournament of twice the size, whose final is played later. */
function asFirstHalf<A extends Int32Array | Float64Array>(matches: A, larger: A): A {
  for (let first = 1; first < matches.length; first *= 2) larger.set(matches.subarray(first, 2 * first), 2 * first);
  return larger;
}
