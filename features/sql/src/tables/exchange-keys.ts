// Proposes the columns by which to exchange rows. The planner then checks what each bucket can do alone, so a poor choice costs only time.
import type { Functions } from './functions.ts';
import type { Typed } from './messages.ts';
import { type Column, type NameResolver, resolve, type Scope } from './name-resolver.ts';
import { isInteger } from './schema.ts';
import { clausesOf, equated, groupsOf } from './spread.ts';
import type { Expression, Query, Select } from './tree.ts';
import * as tree from './tree.ts';

/** A column of the rows that a table has. */
interface Origin {
  readonly table: string;
  readonly column: Typed;
}

/** The columns to hash, by table. Rows of these tables whose columns are equal get the same bucket. */
export type Keys = ReadonlyMap<string, readonly Typed[]>;

/** The keys that the joins, groups and windows of a query would need, the joins first. */
export function keysFor(query: Query, names: NameResolver, functions: Functions): Keys[] {
  const pairs: (readonly Origin[])[] = [];
  const lists: (readonly Origin[])[] = [];
  const origins = (columns: readonly (Column | undefined)[]): Origin[] =>
    columns.flatMap((each) => originOf(each, names) ?? []);
  function visit(parent: Query, outer?: Scope): void {
    const scope = tree.isSelect(parent) ? names.inSelect(parent, outer) : undefined;
    for (const child of tree.ownNodesIn(Object.values(parent)).filter(tree.isQuery)) visit(child, scope);
    if (scope === undefined) return;
    pairs.push(...pairsIn(parent as Select, scope, names).map(origins));
    lists.push(...listsIn(parent as Select, scope, names, functions).map(origins));
  }
  visit(query);
  const joins = pairs.filter((pair) => pair.length === 2 && areComparable(pair));
  const groups = lists.flatMap((list) =>
    [...new Set(list.map(({ table }) => table))].map((table) => ofTable(table, list)),
  );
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
      ? [resolve(scope, child), names.resultsOf(subquery.node)?.[0]?.column]
      : equated(condition, scope);
  });
  return [...ofJoins, ...ofWhere];
}

/** The columns of its groups, of its windows and of its DISTINCT. */
function listsIn(query: Select, scope: Scope, names: NameResolver, functions: Functions): (Column | undefined)[][] {
  const columnsOf = (list: readonly Expression[]) => list.map((node) => resolve(scope, node));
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
    results?.map(({ column }) => column) ?? [],
  ];
}

/** Follows a column through subqueries. Undefined: it is computed, or DuckDB's hash tells equal values of it apart. */
function originOf(found: Column | undefined, names: NameResolver): Origin | undefined {
  const source = found?.source;
  if (found === undefined || source === undefined) return undefined;
  const at = source.columns.indexOf(found);
  const query = names.queryOf(source.from);
  if (query !== undefined) return originOf(names.resultsOf(query)?.[at]?.column, names);
  const table = names.tables.get(source.from.table_name ?? '');
  const column = table?.columns[at];
  return table && column && !/VARIANT|UNION|GEOMETRY/.test(column.type) ? { table: table.name, column } : undefined;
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
