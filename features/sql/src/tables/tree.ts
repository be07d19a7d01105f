// The types of a SELECT's syntax tree, as DuckDB's json_serialize_sql gives it, and functions that search and build
// such trees. Trees are never changed: a rewrite makes copies.

/** Any object of the tree. Expressions have a `class`; queries, tables and modifiers have only a `type`. */
export interface Node {
  /** In the size of a sample, it is an object. */
  readonly type?: string;
  readonly class?: string;
  readonly alias?: string;
}

export interface Expression extends Node {
  readonly column_names?: readonly string[];
  readonly literal?: { readonly kind: string; readonly text: string };
  /** Of a parameter: its number. */
  readonly identifier?: string;
  readonly function_name?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly arguments?: readonly { readonly name: string; readonly expression: Expression }[];
  readonly distinct?: boolean;
  readonly export_state?: boolean;
  readonly filter?: Expression | null;
  readonly order_bys?: Modifier;
  readonly partitions?: readonly Expression[];
  readonly orders?: Modifier['orders'];
  readonly left?: Expression;
  readonly right?: Expression;
  readonly input?: Expression;
  readonly lower?: Expression;
  readonly upper?: Expression;
  readonly child?: Expression | null;
  readonly children?: readonly Expression[];
  readonly case_checks?: readonly { readonly when_expr: Expression; readonly then_expr: Expression }[];
  readonly else_expr?: Expression;
  readonly type_expr?: { readonly type_name: string; readonly children?: readonly unknown[] };
  readonly subquery?: { readonly node: Query };
  readonly subquery_type?: string;
  readonly comparison_type?: string;
  readonly relation_name?: string;
  readonly columns?: boolean;
  readonly exclude_list?: readonly string[];
  readonly qualified_exclude_list?: readonly unknown[];
  readonly replace_list?: readonly unknown[];
  readonly rename_list?: readonly unknown[];
}

export interface Modifier extends Node {
  readonly orders?: readonly (Node & { readonly expression: Expression; readonly null_order?: string })[];
  readonly distinct_on_targets?: readonly Expression[];
  readonly limit?: Expression | null;
  readonly offset?: Expression | null;
  readonly limit_type?: string;
}

/** A FROM clause, or a part of one. */
export interface From extends Node {
  readonly table_name?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly column_name_alias?: readonly string[];
  readonly subquery?: { readonly node: Query };
  readonly function?: Expression;
}

export interface Join extends From {
  readonly left: From;
  readonly right: From;
  readonly join_type: string;
  readonly ref_type: string;
  readonly condition: Expression | null;
  readonly using_columns: readonly string[];
}

/** An entry of WITH. */
export interface Cte {
  readonly key: string;
  readonly value: { readonly aliases: readonly string[]; readonly query_node: Query };
}

export interface Query extends Node {
  readonly modifiers: readonly Modifier[];
  readonly cte_map: { readonly map: readonly Cte[] };
  readonly children?: readonly Query[];
  readonly setop_type?: string;
  readonly setop_all?: boolean;
}

export interface Select extends Query {
  readonly select_list: readonly Expression[];
  readonly from_table: From;
  readonly where_clause: Expression | null;
  readonly group_expressions: readonly Expression[];
  readonly group_sets: readonly (readonly number[])[];
  readonly aggregate_handling: string;
  readonly having: Expression | null;
  readonly qualify: Expression | null;
}

export const isQuery = (node: Node): node is Query => 'cte_map' in node;
export const isSelect = (node: Node): node is Select => node.type === 'SELECT_NODE';
export const isJoin = (node: Node): node is Join => node.type === 'JOIN';
export const isTable = (node: Node): node is From & { readonly table_name: string } => node.type === 'BASE_TABLE';
export const isColumn = (node: Node): boolean => node.class === 'COLUMN_REF';

/** DuckDB ignores the case of ASCII letters only. */
export const folded = (name: string): string => name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
export const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;
export const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** All nodes in `tree`, parents first. It looks into a node only if `enters` says so. */
export function nodesIn(tree: unknown, enters: (node: Node) => boolean = () => true): Expression[] {
  const found: Node[] = [];
  const visit = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    if (!Array.isArray(value)) found.push(value);
    if (Array.isArray(value) || enters(value)) for (const part of Object.values(value)) visit(part);
  };
  visit(tree);
  return found;
}

/** The nodes of these expressions, without what is inside their subqueries. */
export const ownNodesIn = (tree: unknown): Expression[] => nodesIn(tree, (node) => !isQuery(node));

export const reads = (tree: unknown, { key }: Cte): boolean =>
  nodesIn(tree).some((node) => isTable(node) && node.table_name === key);

/** A copy in which `replace` has replaced nodes. If it returns undefined, it is asked for the parts of that node. */
export function replaced<Tree>(tree: Tree, replace: (node: Expression) => unknown): Tree {
  if (typeof tree !== 'object' || tree === null) return tree;
  if (Array.isArray(tree)) return tree.map((item: unknown) => replaced(item, replace)) as Tree;
  return (replace(tree) as Tree | undefined) ?? withParts(tree, (part) => replaced(part, replace));
}

export function withParts<Tree extends object>(node: Tree, change: (part: unknown, key: string) => unknown): Tree {
  return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, change(part, key)])) as Tree;
}

export const argumentsOf = (call: Expression): Expression[] =>
  (call.arguments ?? []).map(({ expression }) => expression);

/** The expressions of which this one is made, without their own parts. */
export const operandsOf = (node: Expression): Expression[] =>
  nodesIn(Object.values(node), (part) => part.class === undefined).filter((part) => part.class !== undefined);

export function conjunctsOf(condition: Expression | null): readonly Expression[] {
  if (condition === null) return [];
  return condition.type === 'CONJUNCTION_AND' ? (condition.children ?? []).flatMap(conjunctsOf) : [condition];
}

export const allOf = (children: readonly Expression[]): Expression | null =>
  children.length > 1 ? { class: 'CONJUNCTION', type: 'CONJUNCTION_AND', children } : (children[0] ?? null);

export const column = (name: string, alias = ''): Expression => ({
  class: 'COLUMN_REF',
  type: 'COLUMN_REF',
  alias,
  column_names: [name],
});

export const constant = (kind: 'INTEGER' | 'BOOLEAN', value: number | boolean): Expression => ({
  class: 'CONSTANT',
  type: 'VALUE_CONSTANT',
  literal: { kind, text: String(value) },
});

export function table(name: string, alias = ''): From {
  const unqualified = { schema_name: '', catalog_name: '', qualified_name: { path: [name] } };
  return { type: 'BASE_TABLE', alias, table_name: name, ...unqualified };
}

export const subquery = (node: Query): From => ({ type: 'SUBQUERY', subquery: { node } });

export const select = (list: readonly Expression[], from: From, where: Expression | null = null): Select => ({
  type: 'SELECT_NODE',
  modifiers: [],
  cte_map: { map: [] },
  select_list: list,
  from_table: from,
  where_clause: where,
  group_expressions: [],
  group_sets: [],
  aggregate_handling: 'STANDARD_HANDLING',
  having: null,
  qualify: null,
});

export const modifierOf = ({ modifiers }: Query, kind: 'DISTINCT' | 'ORDER' | 'LIMIT'): Modifier | undefined =>
  modifiers.find(({ type }) => type === `${kind}_MODIFIER`);

/** The value of an integer or string that is written out or bound. Undefined: it is something else. */
export function valueOf(node: Expression, values: readonly unknown[]): bigint | string | undefined {
  if (node.literal?.kind === 'STRING') return node.literal.text;
  if (node.literal?.kind === 'INTEGER')
    return /^-?\d{1,18}$/.test(node.literal.text) ? BigInt(node.literal.text) : undefined;
  const value = node.class === 'PARAMETER' ? values[Number(node.identifier) - 1] : undefined;
  if (typeof value === 'bigint') return value === BigInt.asIntN(64, value) ? value : undefined;
  return typeof value === 'string' ? value : Number.isSafeInteger(value) ? BigInt(value as number) : undefined;
}

const knownClasses =
  /^(BETWEEN|CASE|CAST|COLLATE|COLUMN_REF|COMPARISON|CONJUNCTION|CONSTANT|FUNCTION|LAMBDA|OPERATOR|PARAMETER|STAR|SUBQUERY|TYPE|WINDOW)$/;
const knownTypes =
  /^((SELECT|SET_OPERATION|RECURSIVE_CTE)_NODE|(DISTINCT|ORDER|LIMIT)_MODIFIER|(A|DE)SCENDING|ORDER_DEFAULT|BASE_TABLE|EMPTY|EXPRESSION_LIST|JOIN|SUBQUERY|TABLE_FUNCTION)$/;

/** Whether the rewrites know what this node means. */
export function isKnown(node: Node & { readonly sample?: unknown; readonly at_clause?: unknown }): boolean {
  if (node.class !== undefined) return knownClasses.test(node.class);
  if (node.sample || node.at_clause || (isJoin(node) && node.alias)) return false;
  return node.type === undefined || knownTypes.test(node.type);
}
