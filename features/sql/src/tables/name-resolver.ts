// Resolves the names in a query to the columns of its tables. If DuckDB might decide otherwise, it finds none.
import type { Typed } from './messages.ts';
import type { Formula, Table } from './schema.ts';
import type { Cte, Expression, From, Join, Query, Select } from './tree.ts';
import { column as named, folded, isColumn, isJoin, isSelect, nodesIn, ownNodesIn, replaced } from './tree.ts';

/** Its identity counts: each use of a table has columns of its own. */
export interface Column {
  readonly name: string;
  /** Undefined: it is made of two columns by USING. */
  readonly source: Source | undefined;
  /** Of a key that is no column, but is computed from those of its source. */
  readonly formula?: Formula;
}

/** A table, subquery or function in FROM. */
export interface Source {
  readonly from: From;
  readonly alias: string;
  /** Undefined: it is no declared table, or its columns were renamed. */
  readonly table: Table | undefined;
  readonly columns: readonly Column[];
  /** The keys that were computed from its columns, by their names. */
  readonly computed: Map<string, Column>;
  /** It may have names that are not listed. */
  readonly isOpen: boolean;
}

export interface Scope {
  readonly sources: readonly Source[];
  /** As `*` gives them. */
  readonly columns: readonly Column[];
  readonly isOpen: boolean;
  /** The aliases of the select list, which hide outer columns. */
  readonly aliases?: readonly string[];
  readonly outer?: Scope | undefined;
}

/** A column of a result. `column`: it is that one, unchanged. `key`: that, or the key that it computes. */
export interface Result {
  readonly name: string;
  readonly column: Column | undefined;
  readonly key?: Column | undefined;
}

export class NameResolver {
  readonly tables: ReadonlyMap<string, Table>;
  readonly ctes: ReadonlyMap<string, Cte>;
  readonly #scopes = new WeakMap<From, Scope>();

  constructor(tables: ReadonlyMap<string, Table>, ctes: ReadonlyMap<string, Cte>) {
    this.tables = tables;
    this.ctes = ctes;
  }

  inSelect({ from_table: from, select_list: list }: Select, outer?: Scope): Scope {
    return { ...this.of(from), aliases: list.map(({ alias = '' }) => folded(alias)), outer };
  }

  inCondition({ left, right }: Join): Scope {
    return joined(this.of(left), this.of(right));
  }

  of(from: From): Scope {
    const scope = this.#scopes.get(from) ?? (isJoin(from) ? this.#ofJoin(from) : this.#ofSource(from));
    this.#scopes.set(from, scope);
    return scope;
  }

  /** The query behind a subquery or a name of WITH. */
  queryOf(from: From): Query | undefined {
    return from.subquery?.node ?? this.ctes.get(from.table_name ?? '')?.value.query_node;
  }

  /** Undefined: not even their number is certain. */
  resultsOf(query: Query): readonly Result[] | undefined {
    if (!isSelect(query)) {
      const first = query.setop_type === 'UNION_BY_NAME' ? undefined : query.children?.[0];
      return first && this.resultsOf(first)?.map(({ name }) => ({ name, column: undefined }));
    }
    const scope = this.of(query.from_table);
    const results = query.select_list.map((item): readonly Result[] | undefined => {
      if (item.class === 'STAR')
        return starOf(item, scope)?.map((column) => ({ name: column.name, column, key: column }));
      if (ownNodesIn(item).some(expands)) return undefined;
      const name = folded(item.alias || (item.column_names?.at(-1) ?? ''));
      return [{ name, column: resolve(scope, item), key: resolveKey(scope, item) }];
    });
    return results.includes(undefined) ? undefined : (results.flat() as Result[]);
  }

  #ofJoin(join: Join): Scope {
    const [left, right] = [this.of(join.left), this.of(join.right)];
    if (/^(SEMI|ANTI)$/.test(join.join_type)) return left;
    if (join.ref_type === 'NATURAL') return { ...joined(left, right), columns: [], isOpen: true };
    const isUsed = ({ name }: Column): boolean => join.using_columns.some((used) => folded(used) === name);
    const keepsLeft = /^(INNER|LEFT)$/.test(join.join_type);
    const columns = left.columns.map((column) =>
      isUsed(column) && !keepsLeft ? { ...column, source: undefined } : column,
    );
    return joined({ ...left, columns }, { ...right, columns: right.columns.filter((column) => !isUsed(column)) });
  }

  #ofSource(from: From): Scope {
    if (from.type === 'EMPTY') return { sources: [], columns: [], isOpen: false };
    const [table, query, renamed] = [
      this.tables.get(from.table_name ?? ''),
      this.queryOf(from),
      from.column_name_alias ?? [],
    ];
    const listed = this.ctes.get(from.table_name ?? '')?.value.aliases ?? [];
    const own = table?.columns ?? (query && this.resultsOf(query));
    const names = own?.map(({ name }, at) => folded(renamed[at] ?? listed[at] ?? name));
    // DuckDB makes up names for expressions, and for a name that occurs twice.
    const isOpen = names === undefined || names.some((name, at) => name === '' || names.indexOf(name) !== at);
    const columns: Column[] = [];
    const source = {
      from,
      alias: folded(from.alias ?? ''),
      table: renamed.length > 0 ? undefined : table,
      columns,
      computed: new Map(),
      isOpen,
    };
    for (const name of names ?? []) columns.push({ name, source });
    return { sources: [source], columns, isOpen };
  }
}

const joined = (left: Scope, right: Scope): Scope => ({
  sources: [...left.sources, ...right.sources],
  columns: [...left.columns, ...right.columns],
  isOpen: left.isOpen || right.isOpen,
});

/** Whether it may stand for several columns or rows. */
export const expands = ({ class: kind, function_name: name = '' }: Expression): boolean =>
  kind === 'STAR' || /^(unnest|unlist|generate_subscripts|regexp_split_to_table)$/i.test(name);

function starOf(star: Expression, scope: Scope): readonly Column[] | undefined {
  const isPlain =
    !star.columns && ![star.replace_list, star.rename_list, star.qualified_exclude_list].some((list) => list?.length);
  const from = star.relation_name
    ? only(scope.sources.filter(({ alias }) => alias === folded(star.relation_name ?? '')))
    : scope;
  if (!isPlain || from === undefined || from.isOpen) return undefined;
  return from.columns.filter(({ name }) => !star.exclude_list?.some((excluded) => folded(excluded) === name));
}

const only = <Item>(items: readonly Item[]): Item | undefined => (items.length === 1 ? items[0] : undefined);

/** The column that an expression is. */
export function resolve(scope: Scope | undefined, node: Expression): Column | undefined {
  const [first = '', second, third] = node.column_names?.map(folded) ?? [];
  if (scope === undefined || !isColumn(node) || third !== undefined) return undefined;
  const columns = scope.columns.filter(({ name }) => name === first);
  const sources = scope.sources.filter(({ alias }) => alias === first);
  if (second === undefined && columns.length > 0) return only(columns);
  if (sources.length > 0) return only(only(sources)?.columns.filter(({ name }) => name === second) ?? []);
  const mayBeHere = columns.length > 0 || scope.aliases?.includes(first) || scope.isOpen;
  return mayBeHere ? undefined : resolve(scope.outer, node);
}

/** The column that an expression is, or the key that it computes from the columns of one source. */
export function resolveKey(scope: Scope, node: Expression): Column | undefined {
  if (isColumn(node)) return resolve(scope, node);
  const nodes = nodesIn(node);
  if (nodes.some((each) => /SUBQUERY|WINDOW|LAMBDA|COLLATE/.test(each.class ?? '') || expands(each))) return undefined;
  const source = resolve(scope, nodes.find(isColumn) ?? node)?.source;
  const formula = source && renumbered(node, (name) => source.columns.indexOf(resolve(scope, name) as Column));
  return formula && computedKey(source, formula);
}

/** Equal formulas give the same object. */
export function computedKey(source: Source, formula: Formula): Column {
  const name = JSON.stringify(formula);
  const key = source.computed.get(name) ?? { name, source, formula };
  source.computed.set(name, key);
  return key;
}

/** The index for which a column of a formula stands. */
export const indexOf = (node: Expression): number => Number(node.column_names?.[0]);

/** A formula in which `place` has given each column its index. Undefined: it has returned -1 for one. */
export function renumbered(node: Expression, place: (column: Expression) => number): Formula | undefined {
  if (nodesIn(node).some((each) => isColumn(each) && place(each) < 0)) return undefined;
  return {
    ...replaced(node, (each) => (isColumn(each) ? named(String(place(each)), each.alias) : undefined)),
    alias: '',
  };
}

/** Undefined: it is no column of a declared table. */
export const typedOf = (column: Column | undefined): Typed | undefined =>
  column?.source?.table?.columns[column.source.columns.indexOf(column)];

/** A name for the column, after that of its source. */
export const qualified = ({ name, source }: Column): Expression => ({
  ...named(name),
  column_names: [source?.alias ?? '', name],
});

/** The column of this scope that a name is, or of which it is a field. */
export function rootOf(scope: Scope, node: Expression): Column | undefined {
  const [own, path] = [{ ...scope, outer: undefined }, node.column_names ?? []];
  const isQualified = path.length > 1 && scope.sources.some(({ alias }) => alias === folded(path[0] ?? ''));
  return resolve(own, { ...node, column_names: path.slice(0, isQualified ? 2 : 1) });
}
