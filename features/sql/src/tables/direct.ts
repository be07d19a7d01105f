// The direct way of a statement that selects a few rows of one table from one shard in SQLite or PostgreSQL. The database
// answers it, and its rows pass through no DuckDB and no file. Whatever goes wrong, the statement takes the usual way,
// which reports errors and notices stale descriptions.
import { LruCache } from '@muster/base';
import { placeOf } from '@muster/rexi';
import { bind, type StatementContext } from './binding.ts';
import { need } from './declined.ts';
import { converterOf } from './direct-values.ts';
import type { Engine } from './engine.ts';
import type { ShardGatherer } from './gather.ts';
import { check } from './guard.ts';
import type { Description, Explanation, Rows, Sent, ShardId } from './messages.ts';
import { NameResolver, resolve } from './name-resolver.ts';
import { isTrusted } from './plan.ts';
import { shardedSpreadOf } from './spread.ts';
import { inTurn, TermBuilder, type Translating } from './term-builder.ts';
import { type Lookup, maxLookupBytes, maxLookupRows, type Order, reasonIn } from './terms.ts';
import * as tree from './tree.ts';

interface Situation extends StatementContext {
  readonly described: readonly Description[];
  /** Whether the descriptions were fetched for this statement. */
  readonly isFresh: boolean;
  readonly engine: Engine;
  readonly shards: ShardGatherer;
}

/** Until when each of these statements takes the usual way at once, since a shard has declined it. */
const paused = new LruCache<string, number>(2 ** 18);
const pauseMs = 10_000;

/** Undefined: the statement must take the usual way. */
export async function answerDirectly(situation: Situation): Promise<Rows | undefined> {
  const { declaration, request, parsed, described, isFresh, shards, ctx } = situation;
  if (!mayBeDirect(situation)) return undefined;
  const key = declaration.id + request.texts.join('?');
  if (performance.now() < (paused.get(key) ?? 0)) return undefined;
  try {
    const { lookup, shard, columns, text } = await planOf(situation);
    const found = await shards.lookUp(parsed.tables, described, isFresh, lookup, shard);
    if (found === undefined) {
      paused.set(key, performance.now() + pauseMs, key.length);
      return undefined;
    }
    const head = { columns, explanation: request.explain ? explanationOf(text, found.sent, ctx.node) : undefined };
    if (request.reportsProgress) ctx.progress({ done: 1, total: 1, bytes: found.sent.bytes });
    return { is: 'rows', rows: found.rows, head, count: 1, digest: '', isLast: true };
  } catch {
    ctx.signal.throwIfAborted();
    return undefined;
  }
}

function mayBeDirect({ declaration, request, parsed, shards, ctx }: Situation): boolean {
  const { dialect = 'duckdb' } = declaration.connections?.driver ?? {};
  if (dialect === 'duckdb' || parsed.tables.some((table) => declaration.files.has(table))) return false;
  const wantsAllRows = request.purpose === undefined && ctx.startAfter === undefined;
  return (
    wantsAllRows && request.without === undefined && shards.maxBytes >= 4 * maxLookupBytes && isLookup(parsed.tree)
  );
}

/** Whether a query only selects columns of one table, with a filter or a limit, and perhaps an order. */
function isLookup(query: tree.Query): query is tree.Select {
  if (!tree.isSelect(query) || !tree.isTable(query.from_table) || query.cte_map.map.length > 0) return false;
  const hasGroups = query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING';
  if (hasGroups || query.having || query.qualify || tree.modifierOf(query, 'DISTINCT')) return false;
  const isBounded = Boolean(query.where_clause ?? tree.modifierOf(query, 'LIMIT'));
  return isBounded && query.select_list.every((item) => tree.isColumn(item) || item.class === 'STAR');
}

/** @throws Declined, or what is wrong with the statement */
async function planOf(situation: Situation) {
  const { declaration, described, engine, ctx } = situation;
  using session = await engine.connect(ctx.signal);
  const { text, values, parsed, tables, columns } = await bind(situation, described, session);
  const { tree: query, ctes } = check(parsed.tree, [...declaration.tables.keys()]);
  const settings = described[0]?.settings ?? {};
  need(isTrusted(session) && isLookup(query) && tree.nodesIn(query).every(tree.isKnown), 'it is no plain lookup');
  need(!tree.nodesIn(query.where_clause).some(tree.isTable), 'its filter reads a table');
  need(!settings['default_collation'], 'DuckDB has a default collation');
  const names = new NameResolver(tables, ctes);
  const context: Translating = {
    names,
    functions: await session.functions(),
    values,
    joins: true,
    spreads: new Map(),
    session,
    settings,
    foreign: parsed.tables,
  };
  const shard = shardOf(query, context, situation);
  const lookup = await lookupOf(query, context);
  const fits = columns.every(({ type }, at) => type === lookup.columns[at]?.type && converterOf(type));
  need(fits && columns.length === lookup.columns.length, 'a column has a type that needs DuckDB');
  return { lookup, shard, columns, text };
}

/** The only shard that can have rows. Undefined: any has all. @throws Declined */
function shardOf(query: tree.Select, context: Translating, { request, described }: Situation): ShardId | undefined {
  if (![...context.names.tables.values()].some(({ isSharded }) => isSharded)) return undefined;
  // The descriptions may be older than the map.
  const [first, second] = request.placement?.shards ?? [];
  if (first && !second && described.length === 1) return first.id;
  const holders = shardedSpreadOf(query, context, { rowsOnly: true })
    .only?.map(placeOf)
    .map((hash) => described.find(({ range = [1, 0] }) => Number(range[0]) <= hash && hash <= Number(range[1])));
  need(holders?.[0] && new Set(holders).size === 1, 'several shards may have rows');
  return holders[0].shard;
}

/** @throws Declined */
async function lookupOf(query: tree.Select, context: Translating): Promise<Lookup> {
  const { names, settings, values } = context;
  const builder = new TermBuilder(context);
  const scope = names.inSelect(query);
  const from = builder.source(names.of(query.from_table).sources[0]);
  const results = names.resultsOf(query) ?? [];
  const columns = results.map(({ column }) => builder.column(column));
  const filters = await inTurn(tree.conjunctsOf(query.where_clause), (each) => builder.filter(each, scope));
  for (const reason of filters.map(reasonIn)) need(!reason, reason ?? '');
  const orders = (tree.modifierOf(query, 'ORDER')?.orders ?? []).map(({ expression, type, null_order }): Order => {
    const isDefault = settings['default_order'] === 'ASCENDING' && settings['default_null_order'] === 'NULLS_LAST';
    need(isDefault, 'a setting changes the order');
    // In ORDER BY, the name of a result hides that of the table's column.
    const [name = '', qualified] = expression.column_names ?? [];
    const named = qualified === undefined ? results.filter((result) => result.name === tree.folded(name)) : [];
    need(named.length < 2, 'the order is ambiguous');
    const term = builder.column(named[0] ? named[0].column : resolve(scope, expression));
    return { term, isDescending: type === 'DESCENDING', hasNullsFirst: null_order === 'NULLS FIRST' };
  });
  const cut = tree.modifierOf(query, 'LIMIT');
  if (cut === undefined) return { from, columns, filters, orders };
  const limit = cut.limit && tree.valueOf(cut.limit, values);
  need(cut.limit_type === 'ROW_COUNT' && !cut.offset, 'it has OFFSET or a percentage');
  need(typeof limit === 'bigint' && limit >= 0 && limit <= maxLookupRows, 'it has no small limit');
  return { from, columns, filters, orders, limit: Number(limit) };
}

const explanationOf = (sql: string, sent: Sent, node: string): Explanation => ({
  way: 'shards',
  isDirect: true,
  queries: [{ name: 'muster_rows_1', sql, shards: [sent] }],
  exchanges: [],
  declined: [],
  last: { node, sql: 'FROM muster_rows_1' },
});
