import { badOptions, shown, warnOfUnknown } from '@muster/base';
import type { Tally } from './frequent.ts';
import { piecesOfTally } from './frequent.ts';
import { plainCopy } from './keep.ts';
import type { Measure, MeasureKind, Partial, States } from './measures.ts';
import type { KeyPart } from './order.ts';
import { hasReleasedOrder, isOrdered, textOfValue } from './order.ts';
import type { Best } from './top.ts';
import { piecesOf, rowWeight, settled } from './top.ts';

/** The key of a group. Rows with equal keys belong together. Fewer elements make larger groups. */
export type GroupKey = readonly KeyPart[];

/** The partial result of a group, as jobs yield it for `reduce`. Plain data. */
export interface GroupPart<Key extends GroupKey = GroupKey, Results = Readonly<Record<string, unknown>>> {
  readonly key: Key;
  readonly of: { readonly [Name in keyof Results]: Partial<Results[Name]> };
}

/** Defines groups and their measures. */
export interface Grouping<Row, Key extends GroupKey, Results> {
  /** Returns the key of a row. Default: all rows form one group with the key `[]`. */
  readonly by?: (row: Row) => Key;
  /** The measures of each group, by name. */
  readonly of: { readonly [Name in keyof Results]: Measure<Row, Results[Name]> };
}

/** @throws ClusterError `bad_options` for an invalid key. */
export function textOf(key: GroupKey): string {
  if (Array.isArray(key) && key.every(isJson)) return JSON.stringify(key);
  const at = Array.isArray(key) ? key.findIndex((part) => part === undefined || !isOrdered(part)) : undefined;
  if (at === -1) return textOfValue(key);
  throw badOptions(
    `The key of a group must be a list of values that can travel, without undefined, NaN, invalid dates and instances of classes, e.g. [city.country, city.region ?? null]; got ${at === undefined ? shown(key) : `${shown(key[at])} at index ${at}`}.`,
  );
}

export type KeyId = string | number | bigint;

/**
 * What stands for a key in a Map. Most keys have one number or text, which needs no text of the list. All those begin with a bracket.
 * @throws ClusterError `bad_options` for an invalid key.
 */
export function idOf(key: GroupKey): KeyId {
  const only = Array.isArray(key) && key.length === 1 ? (key[0] as unknown) : undefined;
  if (typeof only === 'string') return only.startsWith('[') ? textOf(key) : only;
  return typeof only === 'bigint' || (typeof only === 'number' && !Number.isNaN(only)) ? only : textOf(key);
}

/** Whether JSON gives the same text as `textOfValue`, which is slower. */
function isJson(part: unknown): boolean {
  if (typeof part === 'number') return Number.isFinite(part);
  return part === null || typeof part === 'string' || typeof part === 'boolean';
}

/** Collects groups row by row. */
export class GroupTable<Row, Key extends GroupKey, Results> {
  readonly #by: (row: Row) => GroupKey;
  readonly #measures: readonly (readonly [string, Measure<Row, unknown>])[];
  /** An object with a field for each measure. A copy of it is made much faster than an object from entries. */
  readonly #names: object;
  readonly #adds: readonly Measure<Row, unknown>['add'][];
  /** The initial state of the measures. */
  readonly #begin: () => unknown[];
  readonly #groups: Map<KeyId, { readonly key: GroupKey; readonly states: unknown[] }> = new Map();

  /** `level`: the number of key elements to use. */
  constructor(grouping: Grouping<Row, Key, Results>, level: number = Infinity) {
    warnOfUnknown(grouping, ['by', 'of'], 'a grouping');
    const { by = () => [] as unknown as Key, of } = grouping;
    this.#by = level === Infinity ? by : (row) => by(row).slice(0, level);
    this.#measures = Object.entries(of);
    this.#names = Object.fromEntries(this.#measures);
    this.#adds = this.#measures.map(([, { add }]) => add);
    const begins = this.#measures.map(([, { begin }]) => begin);
    this.#begin = begins.every((begin) => begin === undefined) ? () => [] : () => begins.map((begin) => begin?.());
  }

  get size(): number {
    return this.#groups.size;
  }

  add(row: Row): void {
    const key = this.#by(row);
    const id = idOf(key);
    let group = this.#groups.get(id);
    if (group === undefined)
      this.#groups.set(id, (group = { key: key.map((part) => plainCopy(part)), states: this.#begin() }));
    const { states } = group;
    for (let at = 0; at < this.#adds.length; at += 1) states[at] = this.#adds[at]?.(states[at], row);
  }

  /** Returns the partial groups and starts again. */
  take(): GroupPart<Key, Results>[] {
    const groups = [...this.#groups.values()];
    this.#groups.clear();
    const large = this.#measures.flatMap(([, { is }], at) => (is === 'top' || is === 'frequent' ? [{ is, at }] : []));
    const room = rowWeight / large.length;
    const parts: GroupPart<Key, Results>[] = [];
    for (const { key, states } of groups) {
      if (large.length === 0) {
        parts.push(this.#partOf(key, states));
        continue;
      }
      // The rows of `top` and the values of `frequent` may be too large together. The caller combines any number of parts of a group.
      const further = large.flatMap(({ is, at }) => {
        const [first, ...others] =
          is === 'top' ? piecesOf(settled(states[at] as Best), room) : piecesOfTally(states[at] as Tally, room);
        states[at] = first;
        return others.map((piece) => Object.assign(this.#begin(), { [at]: piece }));
      });
      for (const each of [states, ...further]) parts.push(this.#partOf(key, each));
    }
    return parts;
  }

  #partOf(key: GroupKey, states: readonly unknown[]): GroupPart<Key, Results> {
    const of: Record<string, unknown> = { ...this.#names };
    this.#measures.forEach(([name, { is, empty }], at) => {
      const state = states[at];
      of[name] = partialOf(is, state === undefined ? empty : state);
    });
    return { key, of } as GroupPart<Key, Results>;
  }
}

/** Whether released coordinators read a state correctly, for the kinds that they know and whose states have grown since. */
const isReleased: { readonly [Kind in MeasureKind]?: (state: States[Kind]) => boolean } = {
  sum: Array.isArray,
  stats: ({ sum }) => Array.isArray(sum),
  min: hasReleasedOrder,
  max: hasReleasedOrder,
  top: ({ compare, entries }) => compare === undefined && entries.every(({ by }) => hasReleasedOrder(by)),
};

/** A state as it is sent. */
function partialOf(is: MeasureKind, state: unknown): Partial {
  const isKnown = isReleased[is] as ((state: unknown) => boolean) | undefined;
  return { is: isKnown?.(state) === false ? `${is}+` : is, state };
}
