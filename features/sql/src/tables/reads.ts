// Finds the columns that a statement needs of each table, and the conditions that concern that table alone.
import type { Typed } from './messages.ts';
import {
  type Column,
  type NameResolver,
  qualified,
  resolve,
  rootOf,
  type Scope,
  type Source,
  typedOf,
} from './name-resolver.ts';
import { equated } from './spread.ts';
import type { Expression, From, Join, Query, Select } from './tree.ts';
import {
  column,
  conjunctsOf,
  folded,
  isColumn,
  isJoin,
  isKnown,
  isQuery,
  isSelect,
  isTable,
  nodesIn,
  operandsOf,
  ownNodesIn,
  replaced,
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
  const place = (conditions: readonly Expression[], scope: Scope, sides: readonly From[]): Placed[] =>
    conditions.map((condition) => ({ condition, scope, sources: sides.flatMap(kept) }));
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
      ? place(joinConditions(from, names), names.inCondition(from), sides[from.join_type as 'INNER'] ?? [])
      : [];
    return [...own, ...ofJoins(from.left), ...ofJoins(from.right)];
  };
  return [
    ...place(conjunctsOf(query.where_clause), names.inSelect(query, outer), [query.from_table]),
    ...ofJoins(query.from_table),
  ];
}

/** The parts of ON, or the equations that USING stands for. */
export function joinConditions(join: Join, names: NameResolver): Expression[] {
  const equations = join.using_columns.map((name) => {
    const [left, right] = [join.left, join.right].map((side) =>
      qualified(resolve(names.of(side), column(name)) ?? { name: '', source: undefined }),
    );
    return { class: 'COMPARISON', type: 'COMPARE_EQUAL', left, right } as Expression;
  });
  return [...conjunctsOf(join.condition), ...equations];
}

/** The declared table that a condition can filter, because it names no other. */
export function filteredBy({ condition, scope, sources }: Placed): Source | undefined {
  const nodes = ownNodesIn(condition);
  const [source, ...others] = nodes.filter(isColumn).map((node) => rootOf(scope, node)?.source);
  const isAlone = others.every((other) => other === source) && !nodes.some((node) => node.class === 'STAR');
  return source?.table && isAlone && sources.includes(source) ? source : undefined;
}

/** An equation by which the table of `narrowed` needs only the rows whose value `partner` has too. */
export interface Link {
  readonly narrowed: Column;
  readonly partner: Column;
  readonly placed: Placed;
}

export function linksIn(all: readonly Placed[]): Link[] {
  return all.flatMap((placed) => {
    const pair = equated(placed.condition, placed.scope);
    return pair.flatMap((narrowed, at) => {
      const partner = pair[1 - at];
      const source = narrowed?.source;
      const isLink =
        !narrowed?.formula &&
        !partner?.formula &&
        source?.table &&
        placed.sources.includes(source) &&
        partner?.source &&
        partner.source !== source;
      return narrowed && isLink ? { narrowed, partner, placed } : [];
    });
  });
}

/** Adds the filters that equations pass on: with `a.x = b.y AND b.y < 5`, also `a.x < 5`. */
export function withImplied(all: readonly Placed[]): Placed[] {
  const links = linksIn(all).filter(({ narrowed, partner }) => {
    const [a, b] = [narrowed, partner].map(typedOf);
    return a?.type === b?.type && !a?.collation && !b?.collation;
  });
  const implied = all.flatMap((filter) => {
    const [tested, ...others] = nodesIn(filter.condition)
      .filter(isColumn)
      .map((node) => resolve(filter.scope, node));
    if (!filteredBy(filter) || others.some((other) => other !== tested) || !onlyCompares(filter.condition)) return [];
    const reached = new Set([tested]);
    const found: Placed[] = [];
    for (const column of reached)
      for (const { narrowed, partner, placed } of links) {
        if (partner !== column || reached.has(narrowed)) continue;
        reached.add(narrowed);
        const condition = replaced(filter.condition, (node) => (isColumn(node) ? qualified(narrowed) : undefined));
        found.push({ ...placed, condition });
      }
    return found;
  });
  return [...all, ...implied];
}

/** A function could tell equal values apart, such as 0 and -0, or fail for those of another table. */
function onlyCompares(node: Expression): boolean {
  if (isColumn(node) || !nodesIn(node).some((each) => isColumn(each) || isQuery(each))) return true;
  const compares = /^(COMPARE_|CONJUNCTION_|OPERATOR_NOT)/.test(node.type ?? '') || node.function_name === '~~';
  return compares && operandsOf(node).every(onlyCompares);
}
