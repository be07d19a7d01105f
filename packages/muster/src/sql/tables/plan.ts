// Decides what the shards run. The plain way fetches the columns that are used, and runs the statement's own text on them.
// A rewrite is kept only if both of its halves bind, and give the types that the original gives.
import { placeOf } from '@muster/rexi';
import type { Binder } from './binder.ts';
import type { Session } from './engine.ts';
import type { Functions } from './functions.ts';
import type { Checked } from './guard.ts';
import type { Bound, Description, Fragment, Rewrite, ShardId, Typed } from './messages.ts';
import { Names, type Scope, type Source } from './names.ts';
import { conditionsOf, filteredBy, type Placed, readsOf, usesIn } from './reads.ts';
import { asUnified, cast, type Table, travelling } from './schema.ts';
import { allGathered, gathered, type Split, splitGroups, splitTop } from './splits.ts';
import { equated, isGrouped, type Knowledge, spreadOf } from './spread.ts';
import type { Cte, Expression, From, Node, Query, Select } from './tree.ts';
import * as tree from './tree.ts';

/** A fragment, and the view under which the last stage reads its rows. */
export interface Fetch {
  readonly view: string;
  readonly columns: readonly Typed[];
  /** The names of those columns that the shards send. */
  readonly sent: readonly string[];
  /** The query without the casts for its way. */
  readonly sql: string;
  readonly fragment: Fragment;
}

export interface Plan {
  readonly fetches: readonly Fetch[];
  readonly last: Bound;
  readonly isPlain: boolean;
}

export interface Planning {
  readonly session: Session;
  /** It has the declared tables. */
  readonly binder: Binder;
  readonly functions: Functions;
  readonly statement: Bound & Checked;
  readonly tables: ReadonlyMap<string, Table>;
  readonly shards: readonly Description[];
  readonly without: readonly Rewrite[];
}

/** A table that is fetched by itself. */
interface Scan {
  readonly view: string;
  readonly from: From;
  readonly table: Table;
  readonly filters: readonly Expression[];
}

/** What a subquery can know of the queries around it. */
interface Outer {
  readonly scope?: Scope | undefined;
  readonly filters: ReadonlyMap<Source, readonly Expression[]>;
}

export class Planner {
  readonly #planning: Planning;
  readonly #session: Session;
  readonly #names: Names;
  readonly #knowledge: Knowledge;
  readonly #fetches: Fetch[] = [];
  readonly #scans: Scan[] = [];
  #views = 0;

  constructor(planning: Planning) {
    const { session, functions, statement, tables, without } = planning;
    this.#planning = planning;
    this.#session = session;
    this.#names = new Names(tables, statement.ctes);
    this.#knowledge = { names: this.#names, functions, values: statement.values, joins: !without.includes('joins') };
  }

  async plain(): Promise<Plan> {
    const { statement, tables } = this.#planning;
    const uses = usesIn(statement.tree);
    const fetches = [];
    for (const table of tables.values()) {
      const isRead = (column: Typed): boolean =>
        uses.some((use) => use.from.table_name === table.name && use.reads(column));
      fetches.push(
        await this.#fetchScan({ view: table.name, from: tree.table(table.name), table, filters: [] }, isRead),
      );
    }
    return { fetches, last: { text: statement.text, values: statement.values }, isPlain: true };
  }

  /** Undefined: only the plain way is certain. `results`: the columns of the statement. */
  async rewritten(results: readonly Typed[]): Promise<Plan | undefined> {
    const { statement } = this.#planning;
    if (!(await this.#isUnderstood())) return undefined;
    const last = await this.#query(statement.tree, { filters: new Map() });
    const uses = usesIn(last);
    for (const scan of this.#scans) {
      const use = uses.find(({ from }) => from.table_name === scan.view);
      if (use !== undefined) this.#fetches.push(await this.#fetchScan(scan, use.reads));
    }
    const fetches = this.#fetches.filter(({ view }) => uses.some(({ from }) => from.table_name === view));
    for (const { view, table } of this.#scans) this.#planning.binder.declare(view, table.columns);
    const isComplete = !uses.some(({ from }) => this.#names.tables.has(from.table_name));
    if (!isComplete || !haveSameTypes(await this.#describe(last), results)) return undefined;
    return { fetches, last: await this.#session.print(last, statement.values), isPlain: false };
  }

  /** The tree is no stable format, and DuckDB does not print every one as it was meant. */
  async #isUnderstood(): Promise<boolean> {
    const { text, values, tree: whole } = this.#planning.statement;
    const nodes = tree.nodesIn(whole);
    const columns = [...this.#names.tables.values()].flatMap((table) => [table, ...table.columns]);
    if (!this.#session.api.version().startsWith('v2.0.') || !nodes.every(tree.isKnown)) return false;
    if ([text, ...columns.map(({ name }) => name)].some((each) => /muster_(\d|with_|rows_)/i.test(each))) return false;
    const again = await this.#session
      .print(whole, values)
      .then((printed) => this.#session.parse(printed.text))
      .catch(() => undefined);
    const spelled = (query: unknown): string =>
      JSON.stringify(query, (key, part: unknown) => (/^(identifier|named_param_map)$/.test(key) ? undefined : part));
    return spelled(again) === spelled(whole);
  }

  async #query(query: Query, outer: Outer): Promise<Query> {
    const tables = this.#tablesIn(query);
    if (tables.length === 0) return query;
    return (await this.#split(query, tables)) ?? this.#descend(query, outer);
  }

  /** Lets the shards run the query, or a half of it. */
  async #split(query: Query, tables: readonly Table[]): Promise<Query | undefined> {
    // This fails for a subquery that needs columns of the query around it.
    const results = await this.#describe(query);
    if (results === undefined) return undefined;
    for (const split of this.#splitsOf(query, results, tables)) {
      const types = split && this.#canTravel(split.shards) ? await this.#describe(split.shards) : undefined;
      if (split === undefined || types === undefined) continue;
      const [view, columns] = [this.#nextView(), types.map(({ type }, at) => ({ name: gathered(at), type }))];
      this.#planning.binder.declare(view, columns);
      const last = await split.last(tree.table(view), types);
      if (last === undefined || !haveSameTypes(await this.#describe(last), results)) continue;
      this.#fetches.push(await this.#fetch(view, columns, columns, split.shards, split.only));
      return this.#descend(last, { filters: new Map() });
    }
    return undefined;
  }

  /** The best one first. */
  *#splitsOf(query: Query, results: readonly Typed[], tables: readonly Table[]): Generator<Split | undefined> {
    const [knowledge, allows] = [this.#knowledge, (rewrite: Rewrite) => !this.#planning.without.includes(rewrite)];
    const spread = spreadOf(query, knowledge);
    // One shard runs it once. But an entry of WITH that others read too must give them the same rows.
    const isOnOneShard = !tables.some(({ isSharded }) => isSharded) && this.#closed(query) === query;
    if (allows('filters') && (spread || isOnOneShard))
      yield { shards: query, only: spread?.only, last: (from) => allGathered(from, results) };
    if (!tree.isSelect(query)) return;
    if (allows('top') && query.modifiers.length > 0) yield splitTop(query, results, knowledge);
    if (allows('groups') && isGrouped(query, knowledge.functions))
      yield splitGroups(query, results, knowledge, this.#session);
  }

  /** Keeps the query for the last stage, and rewrites what it reads. */
  async #descend(query: Query, outer: Outer): Promise<Query> {
    const changes = new Map<Node, Node>();
    const { pushed, filters } = tree.isSelect(query)
      ? await this.#filtersOf(query, outer)
      : { pushed: new Set(), filters: outer.filters };
    const kept = (condition: Expression | null): Expression | null =>
      tree.allOf(tree.conjunctsOf(condition).filter((each) => !pushed.has(each)));
    const body = { ...query, cte_map: null };
    const own = tree.nodesIn(Object.values(body), (node) => !tree.isQuery(node) && !pushed.has(node));
    const correlated = new Set<Node>(tree.isSelect(query) ? tree.ownNodesIn(query.where_clause) : []);
    for (const node of own) {
      const table = tree.isTable(node) ? this.#names.tables.get(node.table_name) : undefined;
      if (table !== undefined) {
        const view = this.#nextView();
        this.#scans.push({
          view,
          from: node,
          table,
          filters: filters.get(this.#names.of(node).sources[0] as Source) ?? [],
        });
        changes.set(node, { ...node, ...tree.table(view, node.alias) });
      } else if (tree.isQuery(node)) {
        const scope = correlated.has(node) ? this.#names.inSelect(query as Select, outer.scope) : undefined;
        changes.set(node, await this.#query(node, { scope, filters }));
      }
    }
    const change = (node: Node): unknown => {
      if (!tree.isJoin(node) || node.condition === null) return changes.get(node);
      const condition = kept(node.condition) ?? tree.constant('BOOLEAN', true);
      return tree.withParts({ ...node, condition }, (part) => tree.replaced(part, change));
    };
    const rest = tree.replaced(
      tree.isSelect(query) ? { ...body, where_clause: kept(query.where_clause) } : body,
      change,
    );
    const map: Cte[] = [];
    for (const { key, value } of query.cte_map.map.toReversed())
      if (tree.reads([rest, map], { key, value }))
        map.unshift({
          key,
          value: { ...value, query_node: await this.#query(value.query_node, { filters: new Map() }) },
        });
    return { ...rest, cte_map: { map } };
  }

  /** The conditions that the shards apply to each table. `pushed` are those that the last stage no longer needs. */
  async #filtersOf(query: Select, outer: Outer): Promise<{ pushed: Set<unknown>; filters: Outer['filters'] }> {
    const [pushed, filters] = [new Set<unknown>(), new Map(outer.filters)];
    const placed = this.#planning.without.includes('filters') ? [] : conditionsOf(query, this.#names, outer.scope);
    const add = (source: Source, condition: Expression): unknown =>
      filters.set(source, [...(filters.get(source) ?? []), condition]);
    for (const each of placed) {
      const source = filteredBy(each);
      if (source === undefined || !(await this.#canFilter(source, each.condition))) continue;
      add(source, each.condition);
      pushed.add(each.condition);
    }
    for (const each of this.#knowledge.joins ? placed : []) {
      const [source, condition] = narrowing(each, filters) ?? [];
      if (source && condition && (await this.#canFilter(source, condition))) add(source, condition);
    }
    return { pushed, filters };
  }

  async #canFilter({ from }: Source, condition: Expression): Promise<boolean> {
    const nodes = tree.nodesIn(condition);
    if (!nodes.some(tree.isQuery)) return nodes.every((node) => this.#planning.functions.isPortable(node));
    const probe = tree.select([tree.constant('INTEGER', 1)], from, condition);
    return (
      this.#canTravel(probe) &&
      spreadOf(probe, this.#knowledge) !== undefined &&
      (await this.#describe(probe)) !== undefined
    );
  }

  /** Computed columns lose their collation on the way, and a shard has its own clock and chance. */
  #canTravel(query: Query): boolean {
    const closed = this.#closed(query);
    const isCollated = usesIn(closed).some(({ from, reads }) =>
      this.#names.tables.get(from.table_name)?.columns.some((column) => column.collation && reads(column)),
    );
    const isPortable = (node: Expression): boolean =>
      node.class !== 'COLLATE' && this.#planning.functions.isPortable(node);
    return (
      !isCollated && !this.#planning.shards[0]?.settings['default_collation'] && tree.nodesIn(closed).every(isPortable)
    );
  }

  #fetchScan({ view, from, table, filters }: Scan, isRead: (column: Typed) => boolean): Promise<Fetch> {
    const sent = table.columns.filter(isRead);
    const list = sent.length > 0 ? sent.map(({ name }) => tree.column(name)) : [tree.constant('BOOLEAN', true)];
    const query = tree.select(list, { ...from, column_name_alias: [] }, tree.allOf(filters));
    return this.#fetch(view, table.columns, sent, query, spreadOf(query, this.#knowledge)?.only);
  }

  async #fetch(
    view: string,
    columns: readonly Typed[],
    sent: readonly Typed[],
    query: Query,
    only?: readonly string[],
  ): Promise<Fetch> {
    const [closed, tables, all] = [this.#closed(query), this.#tablesIn(query), this.#planning.statement.values];
    const { text: sql, values } = await this.#session.print(closed, all);
    const unify = tables.flatMap((table) =>
      table.isUniform ? [] : `${tree.quoted(table.name)} AS NOT MATERIALIZED (${asUnified(table)})`,
    );
    const casts = sent.map(({ type }, at) => `${cast(gathered(at), { type: travelling(type) })} AS ${gathered(at)}`);
    const names = sent.length > 0 ? `(${sent.map((_, at) => gathered(at)).join(', ')})` : '';
    const text = `${unify.length > 0 ? `WITH ${unify.join(', ')} ` : ''}SELECT ${casts.join(', ') || '*'} FROM (${sql}) AS fragment${names}`;
    const shards = tables.some(({ isSharded }) => isSharded) ? this.#shardsOf(only) : [this.#anyShard()];
    const fragment = { text, values, shards, reads: readsOf(closed, this.#names, all) };
    return { view, columns, sent: sent.map(({ name }) => name), sql, fragment };
  }

  #shardsOf(keys: readonly string[] | undefined): ShardId[] | undefined {
    if (keys === undefined || this.#planning.without.includes('keys')) return undefined;
    const holders = keys
      .map(placeOf)
      .map((hash) =>
        this.#planning.shards.find(({ range = [1, 0] }) => Number(range[0]) <= hash && hash <= Number(range[1])),
      );
    return holders.includes(undefined) ? undefined : [...new Set(holders.map((holder) => holder?.shard as ShardId))];
  }

  /** The same one for the same statement, whose columns are then in its cache. */
  #anyShard(): ShardId {
    const { shards, statement } = this.#planning;
    return shards[placeOf(statement.text) % shards.length]?.shard as ShardId;
  }

  /** The query with the entries of WITH that it reads from the queries around it. */
  #closed(query: Query): Query {
    const needed: Cte[] = [];
    const [read, defined] = [new Set<string>(), new Set<string>()];
    const note = (part: unknown): void => {
      for (const node of tree.nodesIn(part)) {
        if (tree.isTable(node)) read.add(node.table_name);
        if (tree.isQuery(node)) for (const { key } of node.cte_map.map) defined.add(key);
      }
    };
    note(query);
    for (const cte of [...this.#names.ctes.values()].toReversed())
      if (read.has(cte.key) && !defined.has(cte.key)) note(needed[needed.push(cte) - 1]);
    return needed.length === 0 ? query : { ...query, cte_map: { map: [...needed.toReversed(), ...query.cte_map.map] } };
  }

  #tablesIn(query: Query): Table[] {
    const names = new Set(tree.nodesIn(this.#closed(query)).map((node) => tree.isTable(node) && node.table_name));
    return [...this.#names.tables.values()].filter(({ name }) => names.has(name));
  }

  /** Undefined: it does not bind. */
  async #describe(query: Query): Promise<readonly Typed[] | undefined> {
    const { binder, statement } = this.#planning;
    const printed = await this.#session.print(this.#closed(query), statement.values).catch(() => undefined);
    return printed && binder.tryDescribe(printed);
  }

  #nextView(): string {
    return `muster_rows_${(this.#views += 1)}`;
  }
}

const haveSameTypes = (some: readonly Typed[] | undefined, others: readonly Typed[]): boolean =>
  some?.length === others.length && some.every(({ type }, at) => type === others[at]?.type);

/** Of `a.x = b.y`, where b is a whole table with filters: a needs only the rows with `x IN (SELECT y FROM b WHERE …)`. */
function narrowing({ condition, scope, sources }: Placed, filters: Outer['filters']): [Source, Expression] | undefined {
  const pair = equated(condition, scope);
  const at = pair.findIndex((column) => column?.source?.table?.isSharded && sources.includes(column.source));
  const [narrowed, partner] = [pair[at], pair[1 - at]];
  if (!narrowed?.source || partner?.source?.table?.isSharded !== false || !filters.has(partner.source))
    return undefined;
  const [a, b] = [narrowed, partner].map(({ name, source }) =>
    source?.table?.columns.find((each) => tree.folded(each.name) === name),
  );
  if (a?.type !== b?.type) return undefined;
  const node = tree.select(
    [tree.column(partner.name)],
    partner.source.from,
    tree.allOf(filters.get(partner.source) ?? []),
  );
  const test = { class: 'SUBQUERY', type: 'SUBQUERY', subquery_type: 'ANY', comparison_type: 'COMPARE_EQUAL' };
  return [narrowed.source, { ...test, child: tree.column(narrowed.name), subquery: { node } }];
}
