// Prepares the reducer of a `reduce` request: either the caller's fold function, or the combination of partial groups.
import { isObject } from '@muster/base';
import { defaultMaxGroups, Groups } from '@muster/rexi';
import type { Selection } from '@muster/rexi';
import { checkFold, checkRequest } from '../contract/check-options.ts';
import type { FoldOptions, GroupsOptions, ScatterOptions } from '../contract/options.ts';
import type { PartBuffer } from '../request/request-spec.ts';

/** Combines rows into one value. */
export interface Reducer<Value> {
  add(row: unknown): void;
  readonly value: Value;
}

/** How a reduction runs: its reducer, what its jobs are told, and the options of the scatter. */
interface ReductionPlan {
  readonly reducer: Reducer<unknown>;
  /** Groups are added when their part is complete. Folded rows are added as they arrive. */
  readonly partBuffer?: PartBuffer<unknown>;
  readonly selection?: Selection;
  readonly partOptions: { readonly groupLevel?: number | undefined };
  readonly scatterOptions: ScatterOptions<unknown>;
}

/** @throws ClusterError `bad_options` */
export function reductionOf(job: string, options: FoldOptions<unknown, unknown> | GroupsOptions): ReductionPlan {
  if (isFold(options)) {
    checkFold(job, options);
    const { initial, reduce, ...scatterOptions } = options;
    return { reducer: new Fold(initial, reduce), partOptions: {}, scatterOptions };
  }
  checkRequest('reduce', job, options);
  const { groupLevel, maxGroups, combine, where = [], orderBy = [], limit = Infinity, ...scatterOptions } = options;
  const held = { ...(maxGroups && { maxGroups }), ...(combine && { combine }) };
  const partBuffer = new GroupBuffer(() => new Groups(job, held), maxGroups);
  const selection = { where, orderBy, limit };
  return {
    reducer: new Groups(job, held, selection),
    selection,
    partBuffer,
    // A level that is present but undefined asks for blocks. Released nodes would show a new field in `ctx.shard`.
    partOptions: { groupLevel },
    scatterOptions,
  };
}

function isFold(options: object): options is FoldOptions<unknown, unknown> {
  return isObject(options) && ('reduce' in options || 'initial' in options);
}

/** Folds rows with the caller's function. */
class Fold implements Reducer<unknown> {
  value: unknown;
  readonly #reduce: (value: unknown, row: unknown) => unknown;

  constructor(initial: unknown, reduce: (value: unknown, row: unknown) => unknown) {
    this.value = initial;
    this.#reduce = reduce;
  }

  add(row: unknown): void {
    this.value = this.#reduce(this.value, row);
  }
}

/**
 * Holds the groups of incomplete parts, so that a failed attempt does not count. If there are too many, the groups of
 * the largest contributor are added early.
 */
export class GroupBuffer implements PartBuffer<unknown> {
  /** Undefined: the part's groups are no longer held. */
  readonly #parts: Map<object, Groups | undefined> = new Map();
  readonly #newGroups: () => Groups;
  readonly #maxGroups: number;
  #size = 0;

  constructor(newGroups: () => Groups, maxGroups: number = defaultMaxGroups) {
    this.#newGroups = newGroups;
    this.#maxGroups = maxGroups;
  }

  hold(part: object, rows: readonly unknown[]): readonly unknown[] {
    if (!this.#parts.has(part)) this.#parts.set(part, this.#newGroups());
    const groups = this.#parts.get(part);
    if (groups === undefined) return rows;
    this.#size -= groups.size;
    for (const row of rows) groups.add(row);
    this.#size += groups.size;
    if (this.#size <= this.#maxGroups) return [];
    const all = this.complete(part);
    this.#parts.set(part, undefined);
    return all;
  }

  complete(part: object): readonly unknown[] {
    const groups = this.#parts.get(part)?.rows ?? [];
    this.forget(part);
    return groups;
  }

  forget(part: object): void {
    this.#size -= this.#parts.get(part)?.size ?? 0;
    this.#parts.delete(part);
  }
}
