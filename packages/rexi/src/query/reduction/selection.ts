import { ClusterError, shown } from '@muster/base';
import type { GroupKey, GroupPart } from './groups.ts';
import type { Partial } from './measures.ts';
import { isNumeric, resultOf } from './measures.ts';
import type { Ordered, SortField } from './order.ts';
import { comparatorOf, compareNumeric, compareOrdered, compareStrictly, kindOf, numberIn } from './order.ts';

const relations = {
  '=': (order: number): boolean => order === 0,
  '!=': (order: number): boolean => order !== 0,
  '<': (order: number): boolean => order < 0,
  '<=': (order: number): boolean => order <= 0,
  '>': (order: number): boolean => order > 0,
  '>=': (order: number): boolean => order >= 0,
};

type Relation = '=' | '!=' | '<' | '<=' | '>' | '>=';
type Condition<Field> = readonly [field: Field, relation: Relation, value: Ordered];

/**
 * Which groups are returned, and in which order. A field is the name of a measure, or the index of an element of the key. It is plain data,
 * so it can be applied wherever groups are complete.
 */
export interface Selection<Name extends string = string> {
  /**
   * Conditions that a group must all meet, as in SQL's `HAVING`. A field without a value meets only `[field, '=', null]`. Default: none.
   * @example
   * await cluster.jobs.byOrder.reduce(undefined, { where: [['quantity', '>', 300]] });
   */
  readonly where?: readonly Condition<Name | number>[];
  /**
   * The fields to sort by. Groups that are equal in them are sorted by key. Default: none.
   * @example
   * await cluster.jobs.byOrder.reduce(undefined, { orderBy: [{ field: 'revenue', direction: 'desc' }, 1], limit: 10 });
   */
  readonly orderBy?: readonly (Name | number | SortField<Name | number>)[];
  /** Returns only the first so many groups. Default: all. */
  readonly limit?: number;
}

export type GroupField = SortField<string | number>;
export type GroupOrder = (a: Finished, b: Finished) => number;

export interface Finished {
  readonly key: GroupKey;
  readonly value: Readonly<Record<string, unknown>>;
}

export function isRelation(relation: unknown): boolean {
  return typeof relation === 'string' && Object.hasOwn(relations, relation);
}

/**
 * Finishes complete groups, and filters, sorts and cuts them.
 * @throws ClusterError `bad_options` for a measure or an index that a group lacks, or a value that cannot be compared with theirs
 */
export function selected(
  parts: Iterable<GroupPart>,
  { where = [], orderBy = [], limit = Infinity }: Selection,
): Finished[] {
  let compare: GroupOrder | undefined;
  let groups: Finished[] = [];
  /** Groups behind this one are beyond the limit. */
  let last: Finished | undefined;
  const fields = [...where.map(([field]) => field), ...orderBy.map((by) => (typeof by === 'object' ? by.field : by))];
  const lastIndex = Math.max(-1, ...fields.filter((field) => typeof field === 'number'));
  for (const part of parts) {
    if (part.key.length <= lastIndex) throw noIndex(part.key, lastIndex);
    compare ??= orderOf(sortFieldsOf(orderBy, part));
    const value: Record<string, unknown> = { ...part.of };
    for (const name in value) value[name] = resultOf(value[name] as Partial);
    const group = { key: part.key, value };
    if (!where.every((condition) => meets(group, condition, hasNumbers(part, condition[0])))) continue;
    if (last === undefined || compare(group, last) < 0) groups.push(group);
    if (groups.length <= 2 * limit + 64) continue;
    groups = groups.sort(compare).slice(0, limit);
    last = groups.at(-1);
  }
  return groups.sort(compare).slice(0, limit);
}

function noIndex(key: GroupKey, index: number): ClusterError {
  const text = `A key of length ${key.length} has no index ${index}; indexes begin at 0 and end below groupLevel. Name a lower one in where and orderBy, or fill short keys with null.`;
  return new ClusterError('bad_options', text);
}

/** The fields of `orderBy`, each with its comparison for groups like this one. @throws ClusterError `bad_options` */
export function sortFieldsOf(orderBy: Selection['orderBy'] = [], sample: GroupPart): GroupField[] {
  return orderBy.map((each): GroupField => {
    const given = typeof each === 'object' ? each : { field: each };
    return hasNumbers(sample, given.field) ? { ...given, compare: 'number' } : given;
  });
}

/** Orders groups by these fields, and then by key. */
export function orderOf(fields: readonly GroupField[]): GroupOrder {
  return fields.reduceRight<GroupOrder>(
    (next, sorting) => {
      const [{ field }, compare] = [sorting, comparatorOf(sorting)];
      return (a, b) => compare(fieldOf(a, field), fieldOf(b, field)) || next(a, b);
    },
    ({ key: a }, { key: b }) => (a.length > 0 && b.length > 0 && compareOrdered(a[0], b[0])) || compareStrictly(a, b),
  );
}

function fieldOf({ key, value }: Finished, field: string | number): unknown {
  return typeof field === 'number' ? key[field] : value[field];
}

/** Whether the texts in this field are numbers, as those of a sum of decimals. */
function hasNumbers({ of }: GroupPart, field: string | number): boolean {
  if (typeof field === 'number') return false;
  const partial = Object.hasOwn(of, field) ? of[field] : undefined;
  if (partial !== undefined) return isNumeric(partial.is);
  const text = `The groups have no measure ${shown(field)}; name one of theirs (${Object.keys(of).join(', ')}), or an element of the key by its index.`;
  throw new ClusterError('bad_options', text);
}

function meets(group: Finished, [field, relation, bound]: Condition<string | number>, isNumber: boolean): boolean {
  const value = fieldOf(group, field) ?? null;
  if (bound === null) return relation === (value === null ? '=' : '!=');
  if (value === null) return false;
  const isAlike = kindOf(value) === kindOf(bound);
  if (isAlike && !isNumber) return relations[relation](compareOrdered(value, bound));
  if (numberIn(value) !== undefined && numberIn(bound) !== undefined)
    return relations[relation](compareNumeric(value, bound));
  const text = `where cannot compare ${shown(value)} in the field ${shown(field)} with ${shown(bound)}; pass a value of the same type.`;
  throw new ClusterError('bad_options', text);
}
