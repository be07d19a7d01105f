// Lets the few keys that one side of a join leaves filter the other side in its SQLite or PostgreSQL, if the two are not
// in one database. The last stage first fetches up to 1,001 keys. If that is all of them, they become a list of IN.
import type { Session } from './engine.ts';
import type { Fetch } from './fetch.ts';
import type { Fragment } from './messages.ts';
import { type Column, qualified, resolve } from './name-resolver.ts';
import { readParts } from './parts.ts';
import { conditionsOf, filteredBy, linksIn } from './reads.ts';
import { gathered } from './splits.ts';
import { subqueryIn, type Translating } from './term-builder.ts';
import { call, maxOperands, type Term, value } from './terms.ts';
import type { Query, Select } from './tree.ts';
import * as tree from './tree.ts';

/** The table of `narrowed` needs only the rows whose value is one of the query's. */
export interface KeyQuery {
  readonly narrowed: Column;
  readonly query: Select;
}

/** The keys come from an earlier moment than the rows. An outer join would report a row without the partners it has. */
export function keyQueriesOf(query: Select, context: Translating): KeyQuery[] {
  const { names, foreign, functions } = context;
  if (tree.ownNodesIn(query.from_table).some((node) => tree.isJoin(node) && node.join_type !== 'INNER')) return [];
  const placed = conditionsOf(query, names);
  const ofJoins = linksIn(placed).map(({ narrowed, partner }) => {
    const own = placed.filter((each) => filteredBy(each) === partner.source).map(({ condition }) => condition);
    return { narrowed, query: tree.select([qualified(partner)], partner.source?.from as tree.From, tree.allOf(own)) };
  });
  const ofSubqueries = placed.flatMap(({ condition, scope, sources }) => {
    const [sought, inner] = subqueryIn(condition, context) ?? [];
    const narrowed = sought && resolve(scope, sought);
    return inner && narrowed?.source && sources.includes(narrowed.source) ? { narrowed, query: inner } : [];
  });
  const nodesOf = (each: Query): tree.Expression[] =>
    tree.nodesIn([each, tree.isSelect(each) && names.queryOf(each.from_table)]);
  const isSelective = (nodes: readonly tree.Expression[]): boolean =>
    nodes.some((node) => tree.isSelect(node) && node.where_clause) &&
    nodes.some((node) => tree.isTable(node) && names.tables.has(node.table_name)) &&
    // They may give other values when they run again.
    !nodes.some((node) => node.class === 'WINDOW' || functions.isAggregate(node));
  return [...ofJoins, ...ofSubqueries].filter(
    (each) => foreign.includes(each.narrowed.source?.table?.name ?? '') && isSelective(nodesOf(each.query)),
  );
}

export const keyFetchesOf = (fetches: readonly Fetch[]): Fetch[] =>
  fetches.flatMap(({ fewKeys = [] }) => fewKeys.map(({ fetch }) => fetch));

/** Gives a fragment the keys that are few. `files`: the rows of each query for keys. */
export async function withFewKeys(
  { fragment, fewKeys = [] }: Fetch,
  files: ReadonlyMap<Fetch, readonly string[]>,
  session: Session,
): Promise<Fragment> {
  const reads = [...fragment.reads];
  for (const { read, column, fetch } of fewKeys) {
    const own = files.get(fetch) ?? [];
    const select = `SELECT ${gathered(0)}::VARCHAR AS key FROM ${readParts(own)} LIMIT ${maxOperands + 1}`;
    const rows = own.length > 0 ? await session.rows<{ key: string | null }>(select) : [];
    if (rows.length > maxOperands) continue;
    const keys = [...new Set(rows.flatMap(({ key }) => key ?? []))].map((key) => value(key, column.type));
    const sought: Term = { is: 'column', table: read.table, source: 0, name: column.name, type: column.type };
    const filter = keys.length > 0 ? call('IN', [sought, ...keys]) : value('false', 'BOOLEAN');
    const at = fragment.reads.indexOf(read);
    reads[at] = { ...read, filters: [...(reads[at]?.filters ?? []), filter] };
  }
  return { ...fragment, reads };
}
