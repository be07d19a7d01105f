// A seeded generator of random values for soak tests of codecs and other objects that keep state between values.
import { randomInt } from 'node:crypto';

/** Sizes in bytes around which buffers and formats change. */
const edges = [32, 256, 512, 1_024, 4_096, 8_192, 16_384, 32_768, 65_536];

/**
 * A long-running test of an object that keeps state between values. It draws more shapes, keys and sizes than any table holds,
 * and repeats its checks later, when tables and buffers have been used for other values.
 */
export class LongRun {
  #state: number;
  #values = 0;
  readonly #waiting: (() => void)[] = [];

  /** `MUSTER_SEED`, or a new seed. In CI it is always the same: a rare old bug would fail a change that has nothing to do with it. */
  static seed(): number {
    return Number(process.env['MUSTER_SEED'] ?? (process.env['CI'] ? 20_261_231 : randomInt(1, 2 ** 31)));
  }

  /** Runs one long test. A failure names its seed. */
  static async run(live: (life: LongRun) => unknown): Promise<void> {
    const seed = LongRun.seed();
    const life = new LongRun(seed);
    try {
      await live(life);
      for (const check of life.#waiting) check();
    } catch (cause) {
      throw new Error(`With MUSTER_SEED=${seed}: ${String(cause)}`, { cause });
    }
  }

  constructor(seed: number) {
    this.#state = seed >>> 0 || 1;
  }

  /** An integer from 0 to below `end`. */
  int(end: number): number {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return Math.floor(((this.#state >>> 0) / 2 ** 32) * end);
  }

  pick<T>(list: readonly T[]): T {
    return list[this.int(list.length)]!;
  }

  list<T>(length: number, make: () => T): T[] {
    return Array.from({ length }, make);
  }

  /** Checks now, and once more up to some thousand checks later. */
  check(holds: () => void): void {
    holds();
    const at = this.int(1_000);
    this.#waiting[Math.min(at, this.#waiting.length)]?.();
    this.#waiting[Math.min(at, this.#waiting.length)] = holds;
  }

  /** Mostly small. One in `rarity` is near an edge. */
  size(rarity = 50): number {
    return this.int(rarity) === 0 ? this.pick(edges) + this.int(24) - 16 : this.int(24);
  }

  bytes(rarity?: number): Buffer {
    return Buffer.alloc(this.size(rarity), `${this.int(2 ** 30)}`);
  }

  /** Mostly one of few, so that shapes come again. */
  key(): string {
    const kind = this.int(40);
    if (kind === 0) return `${this.pick(['ключ', 'a rather long name of a custom field ', '\0'])}${this.int(500)}`;
    return kind < 8 ? `f${this.int(kind < 4 ? 100 : 100_000)}` : this.pick(['id', 'name', 'at']);
  }

  /** Plain data, with lists of objects that differ. A few values have a part that only the general codec writes. */
  value(): unknown {
    // A long series of one outer shape lets what a writer remembers about it outlive its table.
    const isSeries = this.#values++ % 1_000 < 500;
    return isSeries ? { id: this.#values, changes: this.list(this.int(3), () => this.#value(2)) } : this.#value(0);
  }

  #value(depth: number): unknown {
    const kind = this.int(depth > 2 ? 40 : 100);
    if (kind < 40 && depth > 0) return this.#scalar();
    if (kind >= 80) return this.list(this.int(4), () => this.#value(depth + 1));
    if (kind === 79 && this.int(8) === 0) return this.list(70, () => ({ [`f${this.int(1_000)}`]: 1 }));
    const fields = kind === 78 && this.int(8) === 0 ? 200 : 1 + this.int(2);
    return Object.fromEntries(this.list(fields, () => [this.key(), this.#value(fields > 2 ? 3 : depth + 1)]));
  }

  #scalar(): unknown {
    const kind = this.int(100);
    if (kind < 50) return this.int(2 ** this.int(34)) * this.pick([1, 1, 1, -1.5]) || 0;
    if (kind < 80) return this.bytes(200).toString();
    if (kind < 85) return this.bytes();
    if (kind < 99) return this.pick([null, undefined, true, 'é語', 7n, new Date(1e12)]);
    return this.pick([-0, '\ud800', new Map([['__proto__', { id: 1 }]]), new Set([1]), { '\ufeffid': 1 }]);
  }
}
