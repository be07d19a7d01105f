// Splits a SELECT into a half for the shards, and a half that combines their rows. Where that is not certain, it throws `Declined`.
import { basicAggregates, partsOf } from './aggregates.ts';
import { need } from './declined.ts';
import type { Session } from './engine.ts';
import type { Typed } from './messages.ts';
import { type Column, expands, resolve, rootOf, type Scope } from './name-resolver.ts';
import { clausesOf, groupsOf, keyTest, type Knowledge, shardedSpreadOf } from './spread.ts';
import type { Expression, From, Modifier, Query, Select } from './tree.ts';
import {
  column,
  constant,
  folded,
  isColumn,
  isQuery,
  modifierOf,
  ownNodesIn,
  replaced,
  select,
  valueOf,
} from './tree.ts';

export interface Split {
  readonly shards: Query;
  /** Only the shards of these keys of the ring have rows. */
  readonly only: readonly string[] | undefined;
  /** It may send more bytes than the rows have, and needs shards with this build of DuckDB. */
  readonly isTentative?: boolean;
  /** Makes the other half, which reads the columns `gathered(0)`, `gathered(1)`, … of `from`. */
  last(from: From, columns: readonly Typed[]): Promise<Select> | Select;
}

const unclear = 'it has a star, unnest or lambda, or a name that may be a column or an alias';

export const gathered = (at: number): string => `muster_${at}`;

export const allGathered = (from: From, results: readonly Typed[]): Select =>
  select(
    results.map(({ name }, at) => column(gathered(at), name)),
    from,
  );

/** Returns a function that gives equal texts to expressions that mean the same. */
function spelling(scope: Scope): (node: Expression) => string {
  const columns: Column[] = [];
  return (node) =>
    JSON.stringify({ ...node, alias: '' }, (_, part: Expression | null) => {
      const found = part?.column_names && resolve(scope, part);
      if (!found) return part;
      if (!columns.includes(found)) columns.push(found);
      return [columns.indexOf(found), part.alias];
    });
}

/** Whether a name in the expression may also mean an item of the select list that is something else. */
function isAmbiguous(node: Expression, query: Select, scope: Scope): boolean {
  const names = ownNodesIn(node).filter(({ column_names: path }) => path?.length === 1);
  return names.some((name) =>
    query.select_list.some((item) => {
      if (item.columns || item.replace_list?.length || item.rename_list?.length) return true;
      // After USING, `b.*` may have another column of this name.
      if (item.relation_name) {
        const qualified = { ...name, column_names: [item.relation_name, ...(name.column_names ?? [])] };
        const own = resolve(scope, qualified);
        return own === undefined ? scope.isOpen || !resolve(scope, name) : own !== resolve(scope, name);
      }
      const isNamed = folded(item.alias || (item.column_names?.at(-1) ?? '')) === folded(name.column_names?.[0] ?? '');
      return isNamed && (resolve(scope, item) === undefined || resolve(scope, item) !== resolve(scope, name));
    }),
  );
}

/** The index of the result that a term of ORDER BY names by its position or alias. */
function positionOf(term: Expression, query: Select, results: readonly Typed[]): number | undefined {
  if (term.literal?.kind === 'INTEGER') return Number(term.literal.text) - 1;
  const name = term.column_names?.length === 1 ? folded(term.column_names[0] ?? '') : undefined;
  const [at, other] = [...results.keys()].filter((each) => folded(results[each]?.name ?? '') === name);
  return other === undefined && query.select_list.some(({ alias = '' }) => folded(alias) === name) ? at : undefined;
}

const isAll = ({ class: kind, columns, ...rest }: Expression & { readonly expr?: unknown }): boolean =>
  kind === 'STAR' && columns === true && !rest.expr;

/** Each shard sends its first LIMIT + OFFSET rows, without duplicates if the query has DISTINCT. */
export function splitTop(query: Select, results: readonly Typed[], knowledge: Knowledge): Split {
  const [distinct, order, limit] = (['DISTINCT', 'ORDER', 'LIMIT'] as const).map((kind) => modifierOf(query, kind));
  need(
    !distinct?.distinct_on_targets?.length && !ownNodesIn(limit).some(({ subquery }) => subquery),
    'it has DISTINCT ON, or a subquery in LIMIT',
  );
  const scope = knowledge.names.inSelect(query);
  const spelled = spelling(scope);
  const hidden: Expression[] = [];
  const positions = (order?.orders ?? []).map(({ expression: term }) => {
    if (isAll(term)) return [...results.keys()];
    const position = positionOf(term, query, results);
    if (position !== undefined) return [position];
    if (
      /CONSTANT|PARAMETER/.test(term.class ?? '') ||
      ownNodesIn(term).some(expands) ||
      isAmbiguous(term, query, scope)
    )
      return [];
    const same = query.select_list.findIndex((item) => spelled(item) === spelled(term));
    if (same >= 0 && !ownNodesIn(query.select_list).some(expands)) return [same];
    // A further column would change what is distinct, or what ALL groups by.
    return distinct || query.aggregate_handling !== 'STANDARD_HANDLING' ? [] : [results.length + hidden.push(term) - 1];
  });
  need(
    positions.every(({ length }) => length > 0),
    'a term of ORDER BY is ambiguous, or cannot be a column',
  );
  const sortedBy = (termOf: (at: number) => Expression): Modifier[] => {
    const orders = order?.orders?.flatMap((each, at) =>
      (positions[at] ?? []).map((found) => ({ ...each, expression: termOf(found) })),
    );
    return orders ? [{ ...order, orders }] : [];
  };
  const body = { ...query, select_list: [...query.select_list, ...hidden], modifiers: [] };
  const spread = shardedSpreadOf(body, knowledge);
  const count = limit && countOf(limit, knowledge.values);
  const first =
    count === undefined
      ? []
      : [
          ...sortedBy((at) => constant('INTEGER', at + 1)),
          { ...limit, limit: constant('INTEGER', count), offset: null },
        ];
  const once = distinct ? [distinct] : [];
  return {
    shards: { ...body, modifiers: [...once, ...first] },
    only: spread.only,
    last: (from) => ({
      ...allGathered(from, results),
      modifiers: [...once, ...sortedBy((at) => column(gathered(at))), ...(limit ? [limit] : [])],
    }),
  };
}

function countOf({ limit, offset, limit_type: kind }: Modifier, values: readonly unknown[]): number | undefined {
  const [rows, skipped] = [limit && valueOf(limit, values), offset ? valueOf(offset, values) : 0n];
  if (kind !== 'ROW_COUNT' || typeof rows !== 'bigint' || typeof skipped !== 'bigint') return undefined;
  return rows >= 0n && skipped >= 0n && rows + skipped < 2n ** 31n ? Number(rows + skipped) : undefined;
}

/** Each shard sends its own groups with partial aggregates. The argument of a DISTINCT aggregate becomes a further group column. */
export function splitGroups(query: Select, results: readonly Typed[], knowledge: Knowledge, session: Session): Split {
  const { names, functions } = knowledge;
  const scope = names.inSelect(query);
  const groups = groupsOf(query, scope, functions);
  const rows = { ...select([], query.from_table, query.where_clause), cte_map: query.cte_map };
  const isPlain = (group: Expression): boolean =>
    ownNodesIn(group).some((node) => isColumn(node) && rootOf(scope, node));
  need(
    groups && results.length === query.select_list.length && !ownNodesIn([query.select_list, groups]).some(expands),
    unclear,
  );
  need(groups.every(isPlain), 'a term of GROUP BY names no column');
  shardedSpreadOf(rows, knowledge);
  const spelled = spelling(scope);
  const isKey = keyTest(rows, knowledge, query.group_sets.length > 1 ? [] : groups);
  // Distinct values of the shard column add up, unless the last stage also combines several groups of one shard.
  const distincts = ownNodesIn(clausesOf(query)).filter((node) => node.distinct && functions.isAggregate(node));
  const addsUp =
    query.group_sets.length <= 1 && distincts.every(({ arguments: [first] = [] }) => first && isKey(first.expression));
  const sent = new Map<string, Expression>();
  const send = (node: Expression): number =>
    [...sent.set(spelled(node), { ...node, alias: '' }).keys()].indexOf(spelled(node));
  const keys = groups.map(send);
  const [groupCount, grouping] = [sent.size, new Set(keys)];
  // DuckDB may tell two uses of one key apart.
  need(query.group_sets.length <= 1 || groupCount === keys.length, 'its grouping sets have a key twice');
  /** The SQL that combines each aggregate, once the types of the partial ones are known. */
  const combined: ((columns: readonly Typed[]) => string)[] = [];
  let isTentative = false;

  function combine(call: Expression): (typeof combined)[number] {
    const name = folded(call.function_name ?? '');
    const [argument, second] = call.arguments ?? [];
    const { parts, combine: whole } = partsOf(call);
    need(!ownNodesIn(call).some(expands), unclear);
    isTentative ||= !basicAggregates.test(name);
    if (call.distinct && argument && !addsUp) {
      need(!second, `${name}() has DISTINCT with several arguments`);
      const at = send(argument.expression);
      const filter = call.filter ? send(call.filter) : undefined;
      grouping.add(at).add(filter ?? at);
      return () => `${name}(DISTINCT ${gathered(at)})${filter === undefined ? '' : ` FILTER (${gathered(filter)})`}`;
    }
    const places = parts.map(send);
    return (columns) => whole(...places.map((at) => columns[at] as Typed));
  }

  /** `seesAliases`: in this clause, a name may mean an item of the select list. */
  function rewritten<Tree>(tree: Tree, seesAliases: boolean): Tree {
    return replaced(tree, (node) => {
      if (isQuery(node)) return node;
      need(node.class !== 'LAMBDA' && node.class !== 'STAR', unclear);
      if (node.class === undefined) return undefined;
      const at = [...sent.keys()].indexOf(spelled(node));
      const isGroup = at >= 0 && at < groupCount;
      if (!isGroup && !functions.isAggregate(node)) return undefined;
      need(!(isGroup && seesAliases && isAmbiguous(node, query, scope)), unclear);
      if (isGroup) return column(gathered(at), node.alias);
      return { class: 'COMBINED', alias: node.alias, identifier: String(combined.push(combine(node)) - 1) };
    });
  }

  const modifiers = withTerms(query, results, (node) => rewritten(node, true));
  const last: Select = {
    ...query,
    modifiers,
    select_list: rewritten(query.select_list, false).map((item, at) => ({ ...item, alias: results[at]?.name ?? '' })),
    where_clause: null,
    group_expressions: keys.map((at) => column(gathered(at))),
    group_sets: query.group_sets.length > 0 || keys.length === 0 ? query.group_sets : [[...keys.keys()]],
    aggregate_handling: 'STANDARD_HANDLING',
    having: rewritten(query.having, true),
    qualify: rewritten(query.qualify, true),
  };
  // A name that is left must be an alias. Were it a column too, it would now mean something else.
  const left = ownNodesIn([last.select_list, last.having, last.qualify, modifiers]).filter(isColumn);
  const isShadowed = left.some(
    (node) => rootOf(scope, node) ?? (scope.isOpen && !node.column_names?.[0]?.startsWith('muster_')),
  );
  const shards: Select = {
    ...rows,
    select_list: [...sent.values()],
    group_expressions: Array.from(grouping, (at) => constant('INTEGER', at + 1)),
    group_sets: grouping.size > 0 ? [[...Array(grouping.size).keys()]] : [],
  };
  need(!isShadowed && sent.size > 0, unclear);
  return {
    shards,
    only: shardedSpreadOf(shards, knowledge, { rowsOnly: true }).only,
    isTentative,
    async last(from, columns) {
      const calls = await session.expressions(combined.map((sql) => sql(columns)));
      const filled = replaced(last, (node) =>
        node.class === 'COMBINED' ? { ...calls[Number(node.identifier)], alias: node.alias } : undefined,
      );
      return { ...filled, from_table: from };
    },
  };
}

/** Each shard sends its joined rows. They may be far more than those of its tables, so only an exchange tries this. */
export function splitJoin(query: Select, results: readonly Typed[], knowledge: Knowledge): Split {
  const scope = knowledge.names.inSelect(query);
  const isPlain = (node: Expression): boolean => !isQuery(node) && !expands(node) && node.class !== 'LAMBDA';
  need(!scope.isOpen && ownNodesIn(clausesOf(query)).every(isPlain), unclear);
  const sent = new Map<Column, Expression>();
  const rewritten = <Tree>(tree: Tree, seesAliases: boolean): Tree =>
    replaced(tree, (node) => {
      if (!isColumn(node)) return undefined;
      const found = resolve(scope, node);
      const name = folded(node.column_names?.join('.') ?? '');
      const isAlias =
        scope.aliases?.includes(name) &&
        ![...scope.columns.map((each) => each.name), ...scope.sources.map(({ alias }) => alias)].includes(name);
      if (isAlias) return node;
      need(found && !(seesAliases && isAmbiguous(node, query, scope)), unclear);
      return column(gathered([...sent.set(found, { ...node, alias: '' }).keys()].indexOf(found)), node.alias);
    });
  const last: Select = {
    ...query,
    select_list: rewritten(query.select_list, false).map((item, at) => ({ ...item, alias: results[at]?.name ?? '' })),
    where_clause: null,
    group_expressions: rewritten(query.group_expressions, false),
    having: rewritten(query.having, true),
    qualify: rewritten(query.qualify, true),
    modifiers: withTerms(query, results, (node) => rewritten(node, true)),
  };
  const shards = { ...select([...sent.values()], query.from_table, query.where_clause), cte_map: query.cte_map };
  need(sent.size > 0, unclear);
  return { shards, only: shardedSpreadOf(shards, knowledge).only, last: (from) => ({ ...last, from_table: from }) };
}

/** The modifiers of a query, in which a term is the position of a result, or what `rewrite` makes of it. */
function withTerms(query: Select, results: readonly Typed[], rewrite: (node: Expression) => Expression): Modifier[] {
  const term = (node: Expression): Expression => {
    const position = positionOf(node, query, results);
    return position === undefined ? (isAll(node) ? node : rewrite(node)) : constant('INTEGER', position + 1);
  };
  return query.modifiers.map((modifier) => {
    const { orders, distinct_on_targets: targets } = modifier;
    if (orders) return { ...modifier, orders: orders.map((each) => ({ ...each, expression: term(each.expression) })) };
    return targets ? { ...modifier, distinct_on_targets: targets.map(term) } : modifier;
  });
}
