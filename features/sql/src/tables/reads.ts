// Finds the columns that a statement needs of each table, and the conditions that concern that table alone.
import type { Condition, Read, Typed } from './messages.ts';
import { type NameResolver, resolve, rootOf, type Scope, type Source } from './name-resolver.ts';
import { type Knowledge, optionsOf } from './spread.ts';
import type { Expression, From, Query, Select } from './tree.ts';
import {
  conjunctsOf,
  constant,
  folded,
  isColumn,
  isJoin,
  isKnown,
  isQuery,
  isSelect,
  isTable,
  nodesIn,
  ownNodesIn,
  valueOf,
} from './tree.ts';

/** One use of a table or view, and a test of whether the statement may read a column of it. */
export interface Use {
  readonly from: From & { readonly table_name: string };
  readonly query: Query;
  readonly reads: (column: Typed) => boolean;
}

/** A column counts as read if its name occurs anywhere in the SELECT that has the table, except after another table's. */
export function usesIn(tree: Query): Use[] {
  const nodes = nodesIn(tree);
  const tested = new Set(nodes.map((node) => node.subquery_type === 'EXISTS' && node.subquery?.node));
  return nodes.filter(isQuery).flatMap((query) => {
    const own = ownNodesIn(Object.values(query));
    const tables = own.filter((node) => isTable(node)) as Use['from'][];
    if (tables.length === 0) return [];
    const inner = nodesIn(query);
    // EXISTS (SELECT * …) reads nothing.
    const isIdle =
      tested.has(query) &&
      isSelect(query) &&
      query.modifiers.length === 0 &&
      query.group_sets.length === 0 &&
      query.aggregate_handling === 'STANDARD_HANDLING';
    const idle = isIdle ? query.select_list.filter((item) => !item.columns && !item.exclude_list?.length) : [];
    const readsAll =
      !isSelect(query) ||
      !inner.every(isKnown) ||
      own.some(
        (node) =>
          (node.class === 'STAR' && !node.relation_name && !idle.includes(node)) ||
          (isJoin(node) && node.ref_type === 'NATURAL'),
      );
    const names = new Set(inner.flatMap(namesIn).map(folded));
    const asValues = new Set(inner.flatMap(wholeRowsIn).map(folded));
    return tables.map((from) => {
      const alias = folded(from.alias || from.table_name);
      const isWhole = readsAll || Boolean(from.column_name_alias?.length) || asValues.has(folded(from.alias ?? ''));
      return {
        from,
        query,
        reads: ({ name }) => isWhole || names.has(folded(name)) || names.has(`${alias}.${folded(name)}`),
      };
    });
  });
}

/** In `x.f()`, x may be a column or a table. */
const receiversOf = (node: Expression): readonly string[] =>
  node.function_name ? (node.qualified_name?.path.slice(0, -1) ?? []) : [];

function namesIn(node: Expression): readonly string[] {
  if (isJoin(node)) return node.using_columns;
  const path = node.column_names ?? [];
  // In `x.y`, x may also be a struct.
  return path.length === 2
    ? [path[0] as string, path.join('.')]
    : [...path, ...receiversOf(node), node.relation_name ?? ''];
}

const wholeRowsIn = (node: Expression): readonly string[] => [
  ...(node.column_names?.slice(-1) ?? []),
  ...receiversOf(node).slice(-1),
  ...(node.relation_name ? [node.relation_name] : []),
];

/** A part of WHERE or ON, with the sources whose rows it may drop before they are joined. */
export interface Placed {
  readonly condition: Expression;
  readonly scope: Scope;
  readonly sources: readonly Source[];
}

export function conditionsOf(query: Select, names: NameResolver, outer?: Scope): Placed[] {
  const isPlain = ({ ref_type: kind }: { ref_type: string }): boolean => kind === 'REGULAR' || kind === 'CROSS';
  /** The sources whose rows are never replaced by nulls. */
  const kept = (from: From): readonly Source[] => {
    if (!isJoin(from)) return names.of(from).sources;
    const sides = {
      INNER: [from.left, from.right],
      LEFT: [from.left],
      SEMI: [from.left],
      ANTI: [from.left],
      RIGHT: [from.right],
    };
    return isPlain(from) ? (sides[from.join_type as 'INNER'] ?? []).flatMap(kept) : [];
  };
  const place = (tree: Expression | null, scope: Scope, sides: readonly From[]): Placed[] =>
    conjunctsOf(tree).map((condition) => ({ condition, scope, sources: sides.flatMap(kept) }));
  const ofJoins = (from: From): Placed[] => {
    if (!isJoin(from)) return [];
    const sides = {
      INNER: [from.left, from.right],
      LEFT: [from.right],
      SEMI: [from.right],
      ANTI: [from.right],
      RIGHT: [from.left],
    };
    const own = isPlain(from)
      ? place(from.condition, names.inCondition(from), sides[from.join_type as 'INNER'] ?? [])
      : [];
    return [...own, ...ofJoins(from.left), ...ofJoins(from.right)];
  };
  return [...place(query.where_clause, names.inSelect(query, outer), [query.from_table]), ...ofJoins(query.from_table)];
}

/** The declared table that a condition can filter, because it names no other. */
export function filteredBy({ condition, scope, sources }: Placed): Source | undefined {
  const nodes = ownNodesIn(condition);
  const [source, ...others] = nodes.filter(isColumn).map((node) => rootOf(scope, node)?.source);
  const isAlone = others.every((other) => other === source) && !nodes.some((node) => node.class === 'STAR');
  return source?.table && isAlone && sources.includes(source) ? source : undefined;
}

/** The columns and conditions that SQLite, PostgreSQL and CSV files must provide for a query. */
export function readsOf(tree: Query, names: NameResolver, values: readonly unknown[]): Read[] {
  return usesIn(tree).flatMap(({ from, query, reads }) => {
    const table = names.tables.get(from.table_name);
    if (table === undefined) return [];
    const placed = isSelect(query) ? conditionsOf(query, names).filter((each) => filteredBy(each)?.from === from) : [];
    const conditions = placed.flatMap((each) => simplified(each, values));
    return [{ table: table.name, columns: table.columns.filter(reads), conditions, isWhole: !table.isSharded }];
  });
}

/** Whether the conditions that `readsOf` finds are all of WHERE. */
export function hasOnlyConditions(query: Select, { names, values }: Knowledge): boolean {
  const isList = (node: Select): boolean =>
    node.from_table.type === 'EMPTY' && !(node.where_clause ?? node.having ?? node.qualify ?? node.modifiers[0]);
  return (
    nodesIn(query.where_clause).filter(isSelect).every(isList) &&
    conditionsOf(query, names).every(
      (each) => filteredBy(each) && simplified(each, values).length === (each.condition.lower ? 2 : 1),
    )
  );
}

const comparisons = new Map<string | undefined, Condition['operator']>([
  ['COMPARE_LESSTHAN', '<'],
  ['COMPARE_LESSTHANOREQUALTO', '<='],
  ['COMPARE_GREATERTHAN', '>'],
  ['COMPARE_GREATERTHANOREQUALTO', '>='],
]);

/** The comparisons of a column with values that a condition consists of. */
function simplified({ condition, scope }: Placed, values: readonly unknown[]): Condition[] {
  const of = (
    operator: Condition['operator'],
    [tested, ...others]: readonly (Expression | undefined)[],
    given = values,
  ): Condition[] => {
    const column = tested && resolve(scope, tested)?.name;
    const operands = others.flatMap((other) => (other && operandOf(other, given)) ?? []);
    return column !== undefined && operands.length === others.length ? [{ column, operator, operands }] : [];
  };
  const [sought, list] = searchIn(condition);
  const items = values[Number(list?.identifier) - 1];
  if (Array.isArray(items) && items.length > 0)
    return of('IN', [sought, ...items.map((_, at) => ({ class: 'PARAMETER', identifier: String(at + 1) }))], items);
  const { type, left, right, input, lower, upper, children = [] } = condition;
  const comparison = comparisons.get(type);
  if (comparison !== undefined) return of(comparison, [left, right]);
  if (type === 'COMPARE_BETWEEN') {
    // DuckDB gives all three one type, so it reads the offset of a text only beside a timestamptz.
    const bounds = [...of('>=', [input, lower]), ...of('<=', [input, upper])];
    const mayBeLifted = bounds.length < 2 || bounds.some(({ operands }) => operands[0]?.kind === 'timestamptz');
    return bounds.filter(
      ({ operands: [bound] }) =>
        !(mayBeLifted && bound?.kind === 'text' && /(Z|:[\d.]+ ?[+-][\d:]+)$/.test(bound.text)),
    );
  }
  if (isColumn(condition)) return of('IN', [condition, constant('BOOLEAN', true)]);
  if (type === 'OPERATOR_NOT') return of('IN', [children[0], constant('BOOLEAN', false)]);
  if (type === 'OPERATOR_IS_NULL') return of('IS NULL', children);
  return type === 'OPERATOR_IS_NOT_NULL' ? of('IS NOT NULL', children) : of('IN', optionsOf(condition));
}

/** The two sides of `x IN list` or `x = ANY(list)`, which DuckDB parses as a call and as a subquery. */
function searchIn(node: Expression): (Expression | undefined)[] {
  const given = (call: Expression | undefined, name: string): Expression[] =>
    call?.function_name === name ? (call.arguments ?? []).map(({ expression }) => expression) : [];
  const query = node.subquery_type === 'ANY' && node.comparison_type === 'COMPARE_EQUAL' && node.subquery?.node;
  return query && isSelect(query)
    ? [node.child ?? undefined, ...given(query.select_list[0], 'unnest')]
    : given(node, 'contains').toReversed();
}

function operandOf(node: Expression, values: readonly unknown[]): Condition['operands'][number] | undefined {
  if (node.class === 'CAST' && node.child && !node.type_expr?.children?.length) {
    const kind = folded(node.type_expr?.type_name ?? '').replace(' with time zone', 'tz');
    const inner = operandOf(node.child, values);
    const isTime = kind === 'date' || kind === 'timestamp' || kind === 'timestamptz';
    return isTime && (inner?.kind === 'text' || inner?.kind === 'instant') ? { kind, text: inner.text } : undefined;
  }
  const value: unknown = valueOf(node, values) ?? values[Number(node.identifier) - 1];
  if (value instanceof Date) return { kind: 'instant', text: value.toJSON() };
  const bound = ({ string: 'text', bigint: 'integer', number: 'double', boolean: 'boolean' } as const)[
    typeof value as 'string'
  ];
  if (bound) return { kind: bound, text: String(value) };
  const { kind, text = '' } = node.literal ?? {};
  if (kind === 'BOOLEAN') return { kind: 'boolean', text };
  return kind === 'NUMERIC' && /^-?\d{1,9}\.\d{1,6}$/.test(text) ? { kind: 'decimal', text } : undefined;
}
