// Finds the half of a shard's query that SQLite or PostgreSQL could run: groups or the first rows of one table.
// Each shard then checks that its columns mean the same there.
import { need } from './declined.ts';
import type { Session } from './engine.ts';
import type { Delegation, Description, Typed } from './messages.ts';
import { NameResolver, resolve } from './name-resolver.ts';
import { hasOnlyConditions, usesIn } from './reads.ts';
import type { Table } from './schema.ts';
import { type Split, splitGroups, splitTop } from './splits.ts';
import { isGrouped, type Knowledge } from './spread.ts';
import { folded, modifierOf, ownNodesIn, type Select } from './tree.ts';

/** The knowledge of a planner for which the database is one more shard, without a shard column. @throws Declined */
export function asOneShard(query: Select, knowledge: Knowledge): Knowledge & { readonly table: Table } {
  const table = knowledge.names.of(query.from_table).sources[0]?.table;
  need(table && usesIn(query).length === 1, 'it reads more than one plain table');
  need(hasOnlyConditions(query, knowledge), 'a filter is no comparison of a column with values');
  const tables = new Map([[table.name, { ...table, isSharded: true, key: undefined }]]);
  return { ...knowledge, table, names: new NameResolver(tables, new Map()), spreads: new Map() };
}

/** Undefined: it has no groups. @throws Declined */
export function groupsIn(
  query: Select,
  results: readonly Typed[],
  knowledge: Knowledge,
  session: Session,
): { split: Split; items: Delegation['items'] } | undefined {
  const distinct = modifierOf(query, 'DISTINCT');
  const hasGroups = isGrouped(query, knowledge.functions);
  if (!hasGroups && !distinct) return undefined;
  need(
    hasGroups ||
      (!distinct?.distinct_on_targets?.length &&
        !ownNodesIn(Object.values(query)).some((node) => node.class === 'WINDOW')),
    'it has DISTINCT with ON or a window',
  );
  const grouped = hasGroups ? query : { ...query, aggregate_handling: 'FORCE_AGGREGATES' };
  const split = splitGroups(grouped, results, knowledge, session);
  const scope = knowledge.names.inSelect(query);
  const items = (split.shards as Select).select_list.map((item) => {
    const aggregate = knowledge.functions.isAggregate(item) ? folded(item.function_name ?? '') : undefined;
    const value = aggregate ? item.arguments?.[0]?.expression : item;
    need(!item.filter, 'an aggregate has FILTER');
    if (value === undefined || (aggregate === 'count' && value.literal?.kind === 'INTEGER'))
      return { aggregate: 'count' };
    const column = resolve(scope, value)?.name;
    need(column, 'it needs more than count, sum, avg, min and max of columns, grouped by columns');
    return { aggregate, column };
  });
  return { split, items };
}

/** @throws Declined */
export function firstRowsIn(
  query: Select,
  results: readonly Typed[],
  knowledge: Knowledge,
  settings: Description['settings'] = {},
): Delegation['first'] {
  const { shards } = splitTop(query, results, knowledge);
  const columns = knowledge.names.resultsOf(shards);
  const count = modifierOf(shards, 'LIMIT')?.limit?.literal?.text;
  need(columns && count, 'the number of rows is not known');
  need(
    settings['default_order'] === 'ASCENDING' && settings['default_null_order'] === 'NULLS_LAST',
    'a setting changes the order',
  );
  const orders = (modifierOf(shards, 'ORDER')?.orders ?? []).map(({ type, null_order: nulls, expression }) => {
    const column = columns[Number(expression.literal?.text) - 1]?.column?.name;
    need(column, 'it is sorted by an expression');
    return { column, isDescending: type === 'DESCENDING', hasNullsFirst: nulls === 'NULLS FIRST' };
  });
  return { count: Number(count), orders };
}
