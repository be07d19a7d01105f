import { ClusterError, isObject } from '@muster/base';
import type { GroupPart, KeyId } from './groups.ts';
import { idOf } from './groups.ts';
import type { Partial } from './measures.ts';
import { combinerOf, isMeasure, kindOfMeasure } from './measures.ts';
import type { Finished, Selection } from './selection.ts';
import { selected } from './selection.ts';

/** Default of `maxGroups`. */
export const defaultMaxGroups = 100_000;

interface GroupsLimits {
  readonly combine?: Readonly<Record<string, unknown>>;
  readonly maxGroups?: number;
}

/** Combines partial groups from the nodes. They can arrive in any order, and any number per key. */
export class Groups {
  readonly #groups: Map<KeyId, GroupPart> = new Map();
  readonly #job: string;
  readonly #maxGroups: number;
  readonly #combine: Readonly<Record<string, unknown>>;
  readonly #selection: Selection;

  constructor(job: string, { combine = {}, maxGroups = defaultMaxGroups }: GroupsLimits, selection: Selection = {}) {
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
    this.addPart(row);
    // So that a missing combiner is always reported.
    for (const name in row.of) this.#combiner(name, (row.of[name] as Partial).is);
  }

  /** The same for a row that was checked before. */
  addPart(part: GroupPart): void {
    const id = idOf(part.key);
    const known = this.#groups.get(id);
    if (known === undefined && this.#groups.size >= this.#maxGroups) throw this.#tooMany();
    this.#groups.set(id, known === undefined ? part : this.#combined(known, part));
  }

  get size(): number {
    return this.#groups.size;
  }

  /** The partial groups so far. */
  get parts(): GroupPart[] {
    return [...this.#groups.values()];
  }

  /** The selected groups, in their order. @throws ClusterError `bad_options` if the selection does not fit them. */
  get value(): Finished[] {
    return selected(this.#groups.values(), this.#selection);
  }

  #combined(a: GroupPart, b: GroupPart): GroupPart {
    const of = { ...a.of };
    for (const name in b.of) if (of[name] === undefined) throw this.#unlike(name, b.of[name] as Partial, undefined);
    for (const name in of) {
      const [one, other] = [of[name] as Partial, b.of[name]];
      if (other === undefined || (other.is !== one.is && kindOfMeasure(other.is) !== kindOfMeasure(one.is)))
        throw this.#unlike(name, one, other);
      of[name] = { is: one.is, state: this.#combiner(name, one.is)(one.state, other.state) };
    }
    return { key: a.key, of };
  }

  #combiner(name: string, is: Partial['is']): (a: unknown, b: unknown) => unknown {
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

  #unlike(name: string, one: Partial, other: Partial | undefined): ClusterError {
    return this.#invalid(
      `"${name}" is measured as ${one.is} at one node and as ${other?.is ?? 'nothing'} at another; deploy the same job to all nodes.`,
    );
  }

  #tooMany(): ClusterError {
    const text = `There are more than ${this.#maxGroups} groups; stream them with groups(), choose a lower groupLevel, or raise maxGroups.`;
    return new ClusterError('limit', text, { job: this.#job, detail: 'groups' });
  }

  #invalid(text: string): ClusterError {
    return new ClusterError('bad_options', text, { job: this.#job });
  }
}

export function isPart(row: unknown): row is GroupPart {
  if (!isObject(row) || !('key' in row) || !('of' in row) || !isObject(row.of)) return false;
  return Object.values(row.of).every((partial) => isObject(partial) && 'is' in partial && isMeasure(partial.is));
}
