// Proposes the columns and expressions by which to exchange rows. The planner then checks what each bucket can do alone, so a poor choice costs only time.
import type { Session } from './engine.ts';
import type { Functions } from './functions.ts';
import type { Typed } from './messages.ts';
import type { Column, NameResolver, Scope } from './name-resolver.ts';
import { indexOf, renumbered, resolve, resolveKey } from './name-resolver.ts';
import { type Formula, isInteger, noRows, type Table } from './schema.ts';
import { clausesOf, equated, groupsOf } from './spread.ts';
import type { Expression, Query, Select } from './tree.ts';
import * as tree from './tree.ts';

/** A column of a table, or a formula over its columns. */
export interface Hashed extends Typed {
  readonly formula?: Formula;
}

interface Origin {
  readonly table: string;
  readonly column: Hashed;
}

/** What to hash, by table. Rows of these tables that are equal in it get the same bucket. */
export type Keys = ReadonlyMap<string, readonly Hashed[]>;

/** The keys that the joins, groups and windows of a query would need, the joins first. */
export async function keysFor(
  query: Query,
  values: readonly unknown[],
  names: NameResolver,
  session: Session,
): Promise<Keys[]> {
  const functions = await session.functions();
  const pairs: (Column | undefined)[][] = [];
  const lists: (Column | undefined)[][] = [];
  function visit(parent: Query, outer?: Scope): void {
    const scope = tree.isSelect(parent) ? names.inSelect(parent, outer) : undefined;
    for (const child of tree.ownNodesIn(Object.values(parent)).filter(tree.isQuery)) visit(child, scope);
    if (scope === undefined) return;
    pairs.push(...pairsIn(parent as Select, scope, names));
    lists.push(...listsIn(parent as Select, scope, names, functions));
  }
  visit(query);
  const known = new Map<string, Origin | undefined>();
  const found = new Map<Column | undefined, Origin | undefined>();
  for (const key of new Set([...pairs, ...lists].flat())) {
    const [table, formula] = sourceOf(key, names) ?? [];
    if (table === undefined || formula === undefined) continue;
    const name = JSON.stringify([table.name, formula]);
    if (!known.has(name)) known.set(name, await originOf(table, formula, `muster_key_${known.size}`, values, session));
    found.set(key, known.get(name));
  }
  const origins = (keys: readonly (Column | undefined)[]): Origin[] => keys.flatMap((key) => found.get(key) ?? []);
  const joins = pairs.map(origins).filter((pair) => pair.length === 2 && areComparable(pair));
  const groups = lists
    .map(origins)
    .flatMap((list) => [...new Set(list.map(({ table }) => table))].map((table) => ofTable(table, list)));
  return [...joins.flatMap((pair) => joined(pair, joins) ?? []), ...groups];
}

/** The columns that it equates. */
function pairsIn(query: Select, scope: Scope, names: NameResolver): (Column | undefined)[][] {
  const ofJoins = tree
    .ownNodesIn(query.from_table)
    .filter(tree.isJoin)
    .flatMap((join) => [
      ...tree.conjunctsOf(join.condition).map((condition) => equated(condition, names.inCondition(join))),
      ...join.using_columns.map((name) =>
        [join.left, join.right].map((side) => resolve(names.of(side), tree.column(name))),
      ),
    ]);
  const ofWhere = tree.conjunctsOf(query.where_clause).map((condition) => {
    const { child, subquery } = condition;
    return child && subquery
      ? [resolveKey(scope, child), names.resultsOf(subquery.node)?.[0]?.key]
      : equated(condition, scope);
  });
  return [...ofJoins, ...ofWhere];
}

/** The columns of its groups, of its windows and of its DISTINCT. */
function listsIn(query: Select, scope: Scope, names: NameResolver, functions: Functions): (Column | undefined)[][] {
  const columnsOf = (list: readonly Expression[]) => list.map((node) => resolveKey(scope, node));
  const nodes = tree.ownNodesIn(clausesOf(query));
  const counted = nodes.filter((node) => node.distinct && functions.isAggregate(node));
  const distinct = [...new Set(columnsOf(counted.flatMap((node) => node.arguments?.[0]?.expression ?? [])))];
  const groups = columnsOf(groupsOf(query, scope, functions) ?? []);
  const [first = [], ...others] = nodes
    .filter((node) => node.class === 'WINDOW')
    .map(({ partitions = [] }) => columnsOf(partitions));
  const results = tree.modifierOf(query, 'DISTINCT') && names.resultsOf(query);
  return [
    // Windows come after groups, so their columns serve both.
    first.filter((column) => others.every((other) => other.includes(column))),
    // Few groups may have many distinct values.
    distinct.length === 1 ? [...groups, ...distinct] : [],
    groups,
    results?.map(({ key }) => key) ?? [],
  ];
}

/** Follows a key through subqueries to a table, and returns it as a formula over the columns of that. */
function sourceOf(key: Column | undefined, names: NameResolver): [Table, Formula] | undefined {
  const source = key?.source;
  if (key === undefined || source === undefined) return undefined;
  const query = names.queryOf(source.from);
  const at = source.columns.indexOf(key);
  if (query === undefined) {
    const table = names.tables.get(source.from.table_name ?? '');
    return table && [table, key.formula ?? tree.column(String(at))];
  }
  const results = names.resultsOf(query);
  if (key.formula === undefined) return sourceOf(results?.[at]?.key, names);
  const columnOf = (node: Expression): Column | undefined => results?.[indexOf(node)]?.column;
  const inner = columnOf(tree.nodesIn(key.formula).find(tree.isColumn) as Expression)?.source;
  const formula = inner && renumbered(key.formula, (node) => inner.columns.indexOf(columnOf(node) as Column));
  return formula && sourceOf({ ...key, source: inner, formula }, names);
}

/** A formula with the names of the columns. */
export const spelledOut = (formula: Formula, columns: readonly Typed[]): Expression =>
  tree.replaced(formula, (node) =>
    tree.isColumn(node) ? tree.column(columns[indexOf(node)]?.name ?? '', node.alias) : undefined,
  );

/** Undefined: its value depends on more than its row, or DuckDB's hash may tell equal values of it apart. */
async function originOf(
  { name: table, columns }: Table,
  formula: Formula,
  name: string,
  values: readonly unknown[],
  session: Session,
): Promise<Origin | undefined> {
  const hashed = (column: Hashed | undefined): Origin | undefined =>
    column && !/VARIANT|UNION|GEOMETRY/.test(column.type) ? { table, column } : undefined;
  if (tree.isColumn(formula)) return hashed(columns[indexOf(formula)]);
  const functions = await session.functions();
  const isUnfit = (node: Expression): boolean =>
    functions.isAggregate(node) || !functions.isPortable(node) || Boolean(columns[indexOf(node)]?.collation);
  if (tree.nodesIn(formula).some(isUnfit)) return undefined;
  const probe = await session.print(tree.select([spelledOut(formula, columns)], tree.table(table)), values);
  const text = `WITH ${tree.quoted(table)} AS (${noRows(columns)}) ${probe.text}`;
  const [found] = await session.describe(text, probe.values).catch(() => []);
  return hashed(found && { name, type: found.type, formula });
}

const ofTable = (table: string, list: readonly Origin[]): Keys =>
  new Map([[table, [...new Set(list.filter((each) => each.table === table).map(({ column }) => column))]]]);

/** The pair, and a column of each further table that is equated with it. Undefined: it has two columns of one table. */
function joined(pair: readonly Origin[], all: readonly (readonly Origin[])[]): Keys | undefined {
  const found = [...pair];
  const has = ({ table, column }: Origin): boolean =>
    found.some((each) => each.table === table && each.column === column);
  for (let count = 0; count < found.length;) {
    count = found.length;
    for (const next of all.flatMap((other) => (other.some(has) ? other : [])))
      if (!found.some(({ table }) => table === next.table) && areComparable([...found, next])) found.push(next);
  }
  const keys = new Map(found.map(({ table, column }) => [table, [column]]));
  return found.every(({ table, column }) => keys.get(table)?.[0] === column) ? keys : undefined;
}

/** Whether SQL compares them in the type of their UNION. Among three types, `a = b` and `b = c` may round differently. */
function areComparable(origins: readonly Origin[]): boolean {
  const types = new Set(origins.map(({ column }) => column.type));
  const collations = new Set(origins.flatMap(({ column }) => column.collation ?? []));
  return collations.size <= 1 && types.size <= 2 && new Set(Array.from(types, familyOf)).size === 1;
}

function familyOf(type: string): string {
  if (isInteger(type) || /^(FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/.test(type)) return 'number';
  // Beside a time with a zone, IN reads the others as UTC, and = in the zone of the session.
  if (/^(DATE|TIMESTAMP(_\w+)?)$/.test(type)) return 'time';
  return /^(VARCHAR|ENUM\(.*\))$/s.test(type) ? 'text' : type;
}
