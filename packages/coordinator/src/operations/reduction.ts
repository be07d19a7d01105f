import { ClusterError, isObject } from '@muster/base';
import type { Selection } from '@muster/rexi';
import { kindOfMeasure, selected } from '@muster/rexi';
import type { GroupPart } from '@muster/rexi/reduction';
import { combinerOf, isMeasure, textOf } from '@muster/rexi/reduction';
import { checkFold, checkRequest } from '../contract/check-options.ts';
import type { FoldOptions, GroupsOptions, ScatterOptions } from '../contract/options.ts';
import type { Group } from '../contract/results.ts';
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
  readonly partOptions: { readonly groupLevel?: number };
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
  return {
    reducer: new Groups(job, held, { where, orderBy, limit }),
    partBuffer,
    partOptions: groupLevel === undefined ? {} : { groupLevel },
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

/** Default of `maxGroups`. */
const defaultMaxGroups = 100_000;

/** Combines partial groups from the nodes. They can arrive in any order, and any number per key. */
export class Groups implements Reducer<Group[]> {
  readonly #groups: Map<string, GroupPart> = new Map();
  readonly #job: string;
  readonly #maxGroups: number;
  readonly #combine: Readonly<Record<string, unknown>>;
  readonly #selection: Selection;

  constructor(
    job: string,
    { combine = {}, maxGroups = defaultMaxGroups }: Pick<GroupsOptions, 'combine' | 'maxGroups'>,
    selection: Selection = {},
  ) {
    this.#selection = selection;
    this.#job = job;
    this.#maxGroups = maxGroups;
    this.#combine = combine;
  }

  /** @throws ClusterError `bad_options` for rows that are no partial groups, `limit` for too many groups. */
  add(row: unknown): void {
    if (!isPart(row))
      throw this.#invalid(
        'reduce needs the rows of partials(); for other rows pass { initial, reduce }, or use scatter.',
      );
    const text = textOf(row.key);
    const known = this.#groups.get(text);
    if (known === undefined && this.#groups.size >= this.#maxGroups) throw this.#tooMany();
    this.#groups.set(text, known === undefined ? this.#checked(row) : this.#combined(known, row));
  }

  get size(): number {
    return this.#groups.size;
  }

  /** The partial groups so far. */
  get parts(): GroupPart[] {
    return [...this.#groups.values()];
  }

  /** The selected groups, in their order. @throws ClusterError `bad_options` if the selection does not fit them. */
  get value(): Group[] {
    return selected(this.#groups.values(), this.#selection);
  }

  #combined(a: GroupPart, b: GroupPart): GroupPart {
    const of = Object.entries(a.of).map(([name, one]) => {
      const other = b.of[name];
      if (other === undefined || kindOfMeasure(other.is) !== kindOfMeasure(one.is))
        throw this.#invalid(
          `"${name}" is measured as ${one.is} at one node and as ${other?.is ?? 'nothing'} at another; deploy the same job to all nodes.`,
        );
      return [name, { is: one.is, state: this.#combiner(name, one.is)(one.state, other.state) }];
    });
    return { key: a.key, of: Object.fromEntries(of) as GroupPart['of'] };
  }

  /** Checks a group when its first row arrives, so that a missing combiner is always reported. */
  #checked(part: GroupPart): GroupPart {
    for (const [name, { is }] of Object.entries(part.of)) this.#combiner(name, is);
    return part;
  }

  #combiner(name: string, is: GroupPart['of'][string]['is']): (a: unknown, b: unknown) => unknown {
    const builtIn = combinerOf(is);
    const own = Object.hasOwn(this.#combine, name) ? this.#combine[name] : undefined;
    if (builtIn !== undefined && own === undefined) return builtIn;
    if (builtIn !== undefined)
      throw this.#invalid(`combine.${name} is not needed, because ${is} has a built-in combiner; remove it.`);
    if (own !== undefined) return own as (a: unknown, b: unknown) => unknown;
    throw this.#invalid(
      `combine.${name} is missing; pass a function (a, b) that combines two results of the job's custom measure.`,
    );
  }

  #tooMany(): ClusterError {
    const text = `There are more than ${this.#maxGroups} groups; choose a lower groupLevel, or raise maxGroups.`;
    return new ClusterError('limit', text, { job: this.#job, detail: 'groups' });
  }

  #invalid(text: string): ClusterError {
    return new ClusterError('bad_options', text, { job: this.#job });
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
    const groups = this.#parts.get(part)?.parts ?? [];
    this.forget(part);
    return groups;
  }

  forget(part: object): void {
    this.#size -= this.#parts.get(part)?.size ?? 0;
    this.#parts.delete(part);
  }
}

function isPart(row: unknown): row is GroupPart {
  if (!isObject(row) || !('key' in row) || !('of' in row) || !isObject(row.of)) return false;
  return Object.values(row.of).every((partial) => isObject(partial) && 'is' in partial && isMeasure(partial.is));
}
