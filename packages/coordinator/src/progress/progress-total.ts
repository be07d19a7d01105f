import type { Range } from '../cover/filling.ts';
import { fill } from '../cover/filling.ts';
import type { NoticeSource } from '../contract/options.ts';

/** The progress of one part. */
interface Part {
  readonly done: number;
  readonly total: number;
  /** The part's hashes, if parts may overlap. */
  readonly range: Range | undefined;
}

/** Adds up the progress of all parts. */
export class ProgressTotal {
  readonly #parts: Map<unknown, Part> = new Map();
  readonly #total: number | undefined;
  #own = 0;

  /** `total`: the total of all parts. Undefined: the sum of the reported totals. */
  constructor(total: number | undefined) {
    this.#total = total;
  }

  get done(): number {
    return this.#sum('done') + this.#own;
  }

  /** Undefined if no part has reported a total. */
  get total(): number | undefined {
    const total = this.#total ?? this.#sum('total');
    return total > 0 ? total : undefined;
  }

  /** Adds work of the program itself. */
  add(count: number): boolean {
    if (!isAmount(count)) return false;
    this.#own += count;
    return true;
  }

  /**
   * Records a progress value of a job: a number or `{ done, total }`. The newest value of a part counts, also if
   * another attempt has replaced the first one. Of overlapping shards, the ones with more progress count. Returns false
   * for an invalid value.
   */
  record(value: unknown, part: number | string | undefined, from: NoticeSource): boolean {
    const progress =
      typeof value === 'object' && value !== null ? (value as { done?: unknown; total?: unknown }) : { done: value };
    if (!isAmount(progress.done)) return false;
    const { ref, range } = from;
    const shard = part === undefined ? ref : `shard ${typeof part} ${part}`;
    const key = range === undefined ? shard : `places ${range.join('-')}`;
    this.#parts.set(key, { done: progress.done, total: isAmount(progress.total) ? progress.total : 0, range });
    return true;
  }

  #sum(of: 'done' | 'total'): number {
    let sum = 0;
    const pieces: (Part & { readonly range: Range; readonly cost: number })[] = [];
    for (const plan of this.#parts.values()) {
      if (plan.range === undefined) sum += plan[of];
      else pieces.push({ ...plan, range: plan.range, cost: -plan.done });
    }
    return fill([0, Infinity], pieces).chosen.reduce((all, part) => all + part[of], sum);
  }
}

function isAmount(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0;
}
