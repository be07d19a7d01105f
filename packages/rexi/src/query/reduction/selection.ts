// Applies `where`, `orderBy` and `limit` to the finished groups of a GROUP BY.
import { ClusterError, shown } from '@muster/base';
import type { GroupColumns, GroupPart } from './group-columns.ts';
import type { GroupKey } from './keys.ts';
import type { Stats } from './measures.ts';
import { collationOf, kindOfMeasure } from './measures.ts';
import type { Collation, Ordered, SortField } from './order.ts';
import { collated, comparatorOf, compareNumeric, compareOrdered, compareStrictly, kindOf, numberIn } from './order.ts';
import type { Sketch } from './quantiles.ts';

const relations = {
  '=': (order: number): boolean => order === 0,
  '!=': (order: number): boolean => order !== 0,
  '<': (order: number): boolean => order < 0,
  '<=': (order: number): boolean => order <= 0,
  '>': (order: number): boolean => order > 0,
  '>=': (order: number): boolean => order >= 0,
};

type Relation = '=' | '!=' | '<' | '<=' | '>' | '>=';
const figuresOfStats = ['count', 'sum', 'sumOfSquares', 'variance', 'min', 'max'];

type FieldOf<Name extends string> = Name | number | `${Name}.${keyof Stats | number}`;
type Condition<Field> = readonly [field: Field, relation: Relation, value: Ordered];

/**
 * Which groups are returned, and in which order. A field is the name of a measure, the index of an element of the key, or one figure of
 * `stats` or `quantiles`, such as `'ms.max'` or `'ms.1'`. It is plain data, so it can be applied wherever groups are complete.
 */
export interface Selection<Name extends string = string> {
  /**
   * Conditions that a group must all meet, as in SQL's `HAVING`. A field without a value meets only `[field, '=', null]`. Default: none.
   * @example
   * await cluster.jobs.byOrder.reduce(undefined, { where: [['quantity', '>', 300]] });
   */
  readonly where?: readonly Condition<FieldOf<Name>>[];
  /**
   * The fields to sort by. Groups that are equal in them are sorted by key. Default: none.
   * @example
   * await cluster.jobs.byOrder.reduce(undefined, { orderBy: [{ field: 'revenue', direction: 'desc' }, 1], limit: 10 });
   */
  readonly orderBy?: readonly (FieldOf<Name> | SortField<FieldOf<Name>>)[];
  /** The maximum number of groups to return. Default: all. */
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
 * Filters, sorts and cuts groups. `like` returns a partial group with the same measures.
 * @throws ClusterError `bad_options` for a measure or an index that a group lacks, or a value that cannot be compared with theirs
 */
export function selected(
  all: Iterable<Finished>,
  like: (group: Finished) => GroupPart,
  { where = [], orderBy = [], limit = Infinity }: Selection,
): Finished[] {
  let compare: GroupOrder | undefined;
  let groups: Finished[] = [];
  /** Groups behind this one are beyond the limit. */
  let last: Finished | undefined;
  const fields = [...where.map(([field]) => field), ...orderBy.map((by) => (typeof by === 'object' ? by.field : by))];
  const lastIndex = Math.max(-1, ...fields.filter((field) => typeof field === 'number'));
  for (const group of all) {
    if (group.key.length <= lastIndex) throw noIndex(group.key, lastIndex);
    compare ??= orderOf(sortFieldsOf(orderBy, like(group)));
    if (!where.every((condition) => meets(group, condition, collationIn(like(group), condition[0])))) continue;
    if (last === undefined || compare(group, last) < 0) groups.push(group);
    if (groups.length <= 2 * limit + 64) continue;
    groups = groups.sort(compare).slice(0, limit);
    last = groups.at(-1);
  }
  return groups.sort(compare).slice(0, limit);
}

/** Finishes the groups, except those that one column of numbers shows to be beyond the limit. */
export function* candidatesIn(groups: GroupColumns, selection: Selection): Generator<Finished, void> {
  const isBeyond = beyondLimit(groups, selection);
  for (let at = 0; at < groups.size; at += 1) if (isBeyond?.(at) !== true) yield groups.finishedAt(at);
}

function beyondLimit(
  groups: GroupColumns,
  { where = [], orderBy: [by] = [], limit = Infinity }: Selection,
): ((at: number) => boolean) | undefined {
  if (by === undefined || where.length > 0 || limit >= groups.size) return undefined;
  const { field, direction }: GroupField = typeof by === 'object' ? by : { field: by };
  const cells = groups.columns[groups.names.indexOf(field as string)]?.cells;
  if (cells === undefined || !cells.every((cell) => typeof cell === 'number')) return undefined;
  const bound = new Float64Array(cells).sort().at(direction === 'desc' ? -1 - limit : limit) as number;
  return (at) => (direction === 'desc' ? (cells[at] as number) < bound : (cells[at] as number) > bound);
}

function noIndex(key: GroupKey, index: number): ClusterError {
  const text = `A key of length ${key.length} has no index ${index}; indexes begin at 0 and end below groupLevel. Name a lower one in where and orderBy, or fill short keys with null.`;
  return new ClusterError('bad_options', text);
}

/** @throws ClusterError `bad_options` if the selection depends on the order of a key that only its database can sort */
export function checkOrdered(
  { where = [], orderBy = [], limit = Infinity }: Selection,
  unordered: readonly (string | null)[],
): void {
  const sorted = orderBy.map((by) => (typeof by !== 'object' ? by : by.compare === undefined ? by.field : undefined));
  const compared = where.map(([field, relation]) => (/^[<>]/.test(relation) ? field : undefined));
  // A limit without an order takes the first keys.
  const takesFirst = orderBy.length === 0 && limit !== Infinity;
  const at = unordered.findIndex(
    (name, index) => name !== null && (takesFirst || sorted.includes(index) || compared.includes(index)),
  );
  if (at < 0) return;
  const text = `Groups cannot be ordered or compared by the column "${unordered[at]}", since only the database knows its collation or the order of its enum. Choose one with orderBy: [{ field: ${at}, compare: 'locale' }] or 'codepoint', or select it as text with a binary collation.`;
  throw new ClusterError('bad_options', text);
}

/** The fields of `orderBy`, each with its comparison for groups like this one. @throws ClusterError `bad_options` */
export function sortFieldsOf(orderBy: Selection['orderBy'] = [], sample: GroupPart): GroupField[] {
  const { dialect } = sample;
  return [...orderBy, ...(dialect?.keys.keys() ?? [])].map((each): GroupField => {
    let given: GroupField = typeof each === 'object' ? each : { field: each };
    if (dialect) given = { ...given, nulls: given.nulls ?? dialect.nulls[given.direction ?? 'asc'] };
    const compare = collationIn(sample, given.field);
    if (compare === 'number') return { ...given, compare };
    return compare === undefined ? given : { compare, ...given };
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
  if (typeof field === 'number') return key[field];
  if (field in value) return value[field];
  const [name, figure] = atLastDot(field);
  return (value[name] as Finished['value'] | undefined)?.[figure];
}

function atLastDot(field: string): [name: string, figure: string] {
  const dot = field.lastIndexOf('.');
  return dot < 0 ? [field, ''] : [field.slice(0, dot), field.slice(dot + 1)];
}

/** How the texts in this field compare. Those of a sum of decimals are numbers. */
function collationIn({ of, dialect }: GroupPart, field: string | number): Collation | undefined {
  if (typeof field === 'number') return dialect?.keys[field];
  const [name, figure] = Object.hasOwn(of, field) ? [field, ''] : atLastDot(field);
  const partial = Object.hasOwn(of, name) ? of[name] : undefined;
  const kind = partial && kindOfMeasure(partial.is);
  if (kind !== undefined && kind !== 'stats' && name === field) return collationOf(kind);
  if (kind === 'stats' || kind === 'quantiles') {
    const figures = kind === 'stats' ? figuresOfStats : Object.keys((of[name] as { state: Sketch }).state.shares);
    if (figures.includes(figure)) return 'number';
    const choice = figures.map((each) => `${name}.${each}`).join(', ');
    throw new ClusterError('bad_options', `${shown(field)} is no single figure of ${kind}; name one of ${choice}.`);
  }
  const text = `The groups have no measure ${shown(field)}; name one of theirs (${Object.keys(of).join(', ')}), or an element of the key by its index.`;
  throw new ClusterError('bad_options', text);
}

function meets(
  group: Finished,
  [field, relation, bound]: Condition<string | number>,
  compare: Collation | undefined,
): boolean {
  const value = fieldOf(group, field) ?? null;
  if (bound === null) return relation === (value === null ? '=' : '!=');
  if (value === null) return false;
  const isAlike = kindOf(value) === kindOf(bound);
  if (isAlike && compare !== 'number') return relations[relation](collated({ compare })(value, bound));
  if (numberIn(value) !== undefined && numberIn(bound) !== undefined)
    return relations[relation](compareNumeric(value, bound));
  const text = `where cannot compare ${shown(value)} in the field ${shown(field)} with ${shown(bound)}; pass a value of the same type.`;
  throw new ClusterError('bad_options', text);
}
