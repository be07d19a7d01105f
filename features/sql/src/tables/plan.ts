// Decides what the shards run. The plain way fetches the columns that are used, and runs the statement's own text on them.
// A rewrite is kept only if both of its halves bind, and give the types that the original gives.
//
// `Planner.rewritten` walks the statement from the top. `#split` tries to give each query, or a half of it, to the
// shards. If none applies, `#descend` keeps the query for the last stage, pushes its filters to the tables, and goes on
// with its subqueries. Each piece for the shards becomes a `Fetch`.
import { placeOf } from '@muster/rexi';
import type { Binder } from './binder.ts';
import { need, reasonOf } from './declined.ts';
import type { Session } from './engine.ts';
import type { Fetch, FewKeys } from './fetch.ts';
import { keyQueriesOf, type KeyQuery } from './few-keys.ts';
import { filtersOf, splitForDatabase, workOf } from './foreign-plan.ts';
import type { Functions } from './functions.ts';
import type { Checked } from './guard.ts';
import type { Bound, Delegation, Description, Explanation, Read, Rewrite, ShardId, Typed } from './messages.ts';
import { type Column, NameResolver, type Scope, type Source, typedOf } from './name-resolver.ts';
import { inputName, withRows } from './parts.ts';
import { conditionsOf, filteredBy, type Link, linksIn, usesIn, withImplied } from './reads.ts';
import { asUnified, cast, type Table, travelling } from './schema.ts';
import { withCollations } from './shard-data.ts';
import { allGathered, gathered, type Split, splitGroups, splitJoin, splitTop } from './splits.ts';
import { isGrouped, ofQuery, spreadOf } from './spread.ts';
import { areKeys, type Translating } from './term-builder.ts';
import { maxOperands, reasonIn } from './terms.ts';
import type { Cte, Expression, From, Node, Query, Select } from './tree.ts';
import * as tree from './tree.ts';

export interface Plan {
  readonly fetches: readonly Fetch[];
  readonly last: Bound;
  readonly isPlain: boolean;
  readonly declined: NonNullable<Explanation['declined']>;
  /** The small tables that are gathered first, and sent with the fragments. */
  readonly sent?: readonly Fetch[];
  /** The views of the fetches in which a small table may multiply the rows of a large one. */
  readonly joins?: readonly string[];
  /** It may fail where a plan without the `tentative` rewrites does not. */
  readonly isTentative?: boolean;
}

/**
 * Rewrites that may fail at run time: a shard may be too old for them, a database may overflow, and joined rows or
 * states may exceed `maxBytes`.
 */
export const tentative: readonly Rewrite[] = ['small', 'aggregates', 'database'];

export const isTrusted = ({ api }: Session): boolean => api.version().startsWith('v2.0.');

/** How many queries DuckDB binds for one plan. After that, the rest is fetched table by table. */
const maxSteps = 1_000;
const outOfSteps = `planning has taken ${maxSteps} steps`;

const losesCollation = 'computed columns would lose their collation on the way';

export interface Planning {
  readonly session: Session;
  /** It has the declared tables. */
  readonly binder: Binder;
  readonly functions: Functions;
  readonly statement: Bound & Checked;
  readonly tables: ReadonlyMap<string, Table>;
  readonly shards: readonly Description[];
  readonly without: readonly Rewrite[];
  /** Whether shards may send joined rows that they cannot reduce. */
  readonly splitsJoins?: boolean;
  /** Whether the first half of a query may read columns that have a collation. */
  readonly keepsCollations?: boolean;
  /** The tables that are in SQLite or PostgreSQL. */
  readonly foreign?: readonly string[];
  /** If small tables count as whole here: the planning in which they are sharded. */
  readonly original?: Planning;
  /** It plans a query for the keys of a join, which waits for no further keys. */
  readonly isForKeys?: boolean;
}

/** A table that is fetched by itself. */
interface Scan {
  readonly view: string;
  readonly from: From;
  readonly table: Table;
  readonly filters: readonly Expression[];
  readonly keys?: readonly KeyQuery[];
}

/** The context that a subquery gets from the queries around it. */
interface Outer {
  readonly scope?: Scope | undefined;
  readonly filters: ReadonlyMap<Source, readonly Expression[]>;
}

/** Splits one statement into the fragments that shards run, and the text that the last stage runs on their rows. */
export class Planner {
  readonly #planning: Planning;
  readonly #session: Session;
  readonly #names: NameResolver;
  readonly #knowledge: Translating;
  readonly #fetches: Fetch[] = [];
  readonly #scans: Scan[] = [];
  readonly #declined: Plan['declined'][number][] = [];
  /** The columns for which a database finds the keys of a join by itself. */
  readonly #narrowedInDatabase = new Set<Column>();
  #views = 0;
  #steps = 0;
  #isTentative = false;

  constructor(planning: Planning) {
    const { session, functions, statement, tables, without } = planning;
    this.#planning = planning;
    this.#session = session;
    this.#names = new NameResolver(tables, statement.ctes);
    this.#knowledge = {
      names: this.#names,
      functions,
      values: statement.values,
      joins: !without.includes('joins'),
      spreads: new Map(),
      session,
      settings: planning.shards[0]?.settings ?? {},
      // SQLite and PostgreSQL would drop texts that only DuckDB's collation finds equal.
      foreign: this.#hasDefaultCollation ? [] : (planning.foreign ?? []),
    };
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
    return {
      fetches,
      last: { text: statement.text, values: statement.values },
      isPlain: true,
      declined: this.#declined,
    };
  }

  /** Undefined: only the plain way is certain. `results`: the columns of the statement. */
  rewritten(results: readonly Typed[]): Promise<Plan | undefined> {
    return this.#attempt('all', undefined, () => this.#rewrite(results));
  }

  async #rewrite(results: readonly Typed[]): Promise<Plan> {
    const { statement } = this.#planning;
    await this.#needUnderstood();
    const last = await this.#query(statement.tree, { filters: new Map() });
    if (this.#steps >= maxSteps) this.#declined.push({ rewrite: 'the rest', reason: outOfSteps });
    const uses = usesIn(last);
    for (const scan of this.#scans) {
      const use = uses.find(({ from }) => from.table_name === scan.view);
      if (use !== undefined) this.#fetches.push(await this.#fetchScan(scan, use.reads));
    }
    const fetches = this.#fetches.filter(({ view }) => uses.some(({ from }) => from.table_name === view));
    for (const { view, table } of this.#scans) this.#planning.binder.declare(view, table.columns);
    const isComplete = !uses.some(({ from }) => this.#names.tables.has(from.table_name));
    need(isComplete && haveSameTypes(await this.#describe(last), results), 'the rewritten statement has other types');
    const text = await this.#session.print(last, statement.values);
    return { fetches, last: text, isPlain: false, declined: this.#declined, isTentative: this.#isTentative };
  }

  /** The tree is no stable format, and DuckDB does not print every one as it was meant. */
  async #needUnderstood(): Promise<void> {
    const { text, values, tree: whole } = this.#planning.statement;
    const unknown = tree.nodesIn(whole).find((node) => !tree.isKnown(node));
    const columns = [...this.#names.tables.values()].flatMap((table) => [table, ...table.columns]);
    need(isTrusted(this.#session), `the planner does not know DuckDB ${this.#session.api.version()}`);
    need(!unknown, `the planner does not know this form of ${unknown?.class ?? unknown?.type}`);
    need(
      ![text, ...columns.map(({ name }) => name)].some((each) => /muster_(\d|with_|rows_|input_)/i.test(each)),
      'a name begins with muster_',
    );
    need(await this.#session.printsAsMeant(whole, values), 'DuckDB does not print the statement as it was meant');
  }

  /** Returns undefined if `work` declines, and keeps the reason. */
  async #attempt<Result>(
    rewrite: string,
    query: Query | undefined,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    try {
      return await work();
    } catch (error) {
      const reason = reasonOf(error);
      this.#declined.push({ rewrite, reason, sql: query && (await this.#print(query))?.text });
      return undefined;
    }
  }

  async #query(query: Query, outer: Outer): Promise<Query> {
    const tables = this.#tablesIn(query);
    if (tables.length === 0) return query;
    const last = this.#steps < maxSteps ? await this.#split(query, tables) : undefined;
    return last ? this.#descend(last, { filters: new Map() }) : this.#descend(query, outer);
  }

  /** Lets the shards run the query, or a half of it. Returns what is left. */
  async #split(query: Query, tables: readonly Table[]): Promise<Query | undefined> {
    const results = await this.#attempt('subquery', query, async () => {
      const found = await this.#describe(query);
      need(found, 'it needs columns of the query around it');
      return found;
    });
    if (results === undefined) return undefined;
    for (const [rewrite, make] of this.#splitsOf(query, results, tables)) {
      const last = await this.#attempt(rewrite, query, async () => {
        const split = make();
        need(!split.isTentative || this.#allows('aggregates'), 'the shards send the rows instead');
        // The state of an aggregate has no collation.
        this.#needPortable(split.shards, this.#planning.keepsCollations && !split.isTentative);
        const { view, columns, last } = await this.#halves(split, results);
        const fetch = await this.#fetch(view, columns, columns, split.shards, split.only);
        const reduces = rewrite === 'partial aggregates' || split.shards.modifiers.length > 0;
        this.#fetches.push({ ...(await this.#delegated(split.shards, fetch)), mayMultiply: !reduces });
        this.#isTentative ||= split.isTentative === true;
        return last;
      });
      if (last !== undefined) return last;
    }
    return undefined;
  }

  /** Yields the ways to split a query, the best one first. */
  *#splitsOf(query: Query, results: readonly Typed[], tables: readonly Table[]): Generator<[string, () => Split]> {
    const knowledge = this.#knowledge;
    // One shard runs it once. But an entry of WITH that others read too must give them the same rows.
    const isOnOneShard = !tables.some(({ isSharded }) => isSharded) && this.#closed(query) === query;
    const whole = (): Split => ({
      shards: query,
      only: isOnOneShard ? undefined : ofQuery(query, knowledge).only,
      last: (from) => allGathered(from, results),
    });
    if (this.#allows('filters')) yield ['whole query', whole];
    if (!tree.isSelect(query)) return;
    if (this.#allows('top') && query.modifiers.length > 0)
      yield ['first rows', () => splitTop(query, results, knowledge)];
    if (this.#allows('groups') && isGrouped(query, knowledge.functions))
      yield ['partial aggregates', () => splitGroups(query, results, knowledge, this.#session)];
    if (this.#planning.splitsJoins && tree.isJoin(query.from_table))
      yield ['join', () => splitJoin(query, results, knowledge)];
  }

  /** Declares a view for the rows of the first half, and makes the last half. */
  async #halves(split: Split, results: readonly Typed[]): Promise<{ view: string; columns: Typed[]; last: Query }> {
    const types = await this.#describe(split.shards);
    need(types, 'DuckDB does not accept the half for the shards');
    const view = this.#nextView();
    const plain = types.map(({ type }, at) => ({ name: gathered(at), type }));
    const columns = this.#isCollated(split.shards) ? await this.#withCollations(split.shards, plain) : plain;
    this.#planning.binder.declare(view, columns);
    const last = await split.last(tree.table(view), columns);
    need(haveSameTypes(await this.#describe(last), results), 'the halves do not give the same types');
    return { view, columns, last };
  }

  /** Lets SQLite or PostgreSQL do more for this query of a shard than to filter, if they can. */
  async #delegated(query: Query, fetch: Fetch): Promise<Fetch> {
    const { columns: results, fragment } = fetch;
    const { foreign, functions } = this.#knowledge;
    const isForeign = fragment.reads.some(({ table }) => foreign.includes(table));
    if (!isForeign || !this.#allows('database') || !tree.isSelect(query)) return fetch;
    if (query.modifiers.length === 0 && !isGrouped(query, functions)) return fetch;
    const inDatabase = await this.#attempt('in the database', query, () => this.#delegationOf(query, results));
    this.#isTentative ||= inDatabase !== undefined;
    return inDatabase ? { ...fetch, fragment: { ...fragment, inDatabase } } : fetch;
  }

  async #delegationOf(query: Select, results: readonly Typed[]): Promise<Delegation> {
    const split = splitForDatabase(query, results, this.#knowledge);
    const types = await this.#describe(split.shards);
    need(types, 'DuckDB does not accept the half for the database');
    const { work, columns, list } = await workOf(split.shards as Select, types, this.#knowledge);
    const view = this.#nextView();
    this.#planning.binder.declare(view, columns);
    const named = types.map(({ type }, at) => ({ name: gathered(at), type }));
    const last = await split.last(tree.subquery(tree.select(list, tree.table(view))), named);
    need(haveSameTypes(await this.#describe(last), results), 'the halves do not give the same types');
    const { text, values } = (await this.#fetch(view, results, results, last)).fragment;
    const sent = columns.map(({ name }) => name);
    return { ...work, text: withRows(text, { view, columns, sent }, inputName(0)), values };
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
    const keys = this.#keyQueriesOf(query);
    for (const node of own) {
      const table = tree.isTable(node) ? this.#names.tables.get(node.table_name) : undefined;
      if (table !== undefined) {
        const view = this.#nextView();
        this.#scans.push({
          view,
          from: node,
          table,
          filters: filters.get(this.#names.of(node).sources[0] as Source) ?? [],
          keys: keys.filter(
            (each) => each.narrowed.source?.from === node && !this.#narrowedInDatabase.has(each.narrowed),
          ),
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
    const placed = this.#allows('filters') ? conditionsOf(query, this.#names, outer.scope) : [];
    const add = (source: Source, condition: Expression): unknown =>
      filters.set(source, [...(filters.get(source) ?? []), condition]);
    for (const each of this.#knowledge.joins ? withImplied(placed) : placed) {
      const source = filteredBy(each);
      if (source === undefined || !(await this.#canFilter(source, each.condition))) continue;
      add(source, each.condition);
      pushed.add(each.condition);
    }
    for (const link of this.#knowledge.joins ? linksIn(placed) : []) {
      const isInDatabase = [link.narrowed, link.partner].every(({ source }) =>
        this.#knowledge.foreign.includes(source?.table?.name ?? ''),
      );
      const [source, condition] = narrowing(link, filters, isInDatabase) ?? [];
      if (!source || !condition || !(await this.#canFilter(source, condition))) continue;
      add(source, condition);
      if (isInDatabase) this.#narrowedInDatabase.add(link.narrowed);
    }
    return { pushed, filters };
  }

  async #canFilter({ from }: Source, condition: Expression): Promise<boolean | undefined> {
    const nodes = tree.nodesIn(condition);
    const probe = tree.select([tree.constant('INTEGER', 1)], from, condition);
    return this.#attempt('filter', probe, async () => {
      this.#needSameEverywhere(nodes);
      if (!nodes.some(tree.isQuery)) return true;
      need(this.#steps < maxSteps, outOfSteps);
      this.#needPortable(probe);
      ofQuery(probe, this.#knowledge);
      need(await this.#describe(probe), 'it needs columns of another table');
      return true;
    });
  }

  #needPortable(query: Query, keepsCollations = false): void {
    const nodes = tree.nodesIn(this.#closed(query));
    need(
      !this.#hasDefaultCollation && nodes.every((node) => node.class !== 'COLLATE'),
      'it has COLLATE, or a default collation',
    );
    need(keepsCollations || !this.#isCollated(query), losesCollation);
    this.#needSameEverywhere(nodes);
  }

  #isCollated(query: Query): boolean {
    return usesIn(this.#closed(query)).some(({ from, reads }) =>
      this.#names.tables.get(from.table_name)?.columns.some((column) => column.collation && reads(column)),
    );
  }

  async #withCollations(query: Query, columns: readonly Typed[]): Promise<Typed[]> {
    const { text } = await this.#session.print(this.#closed(query), this.#planning.statement.values);
    await this.#planning.binder.flush();
    const found = await withCollations(this.#session, 'its result', columns, `(${text})`).catch(() => undefined);
    need(found, losesCollation);
    return found;
  }

  #needSameEverywhere(nodes: readonly Expression[]): void {
    const call = nodes.find((node) => !this.#planning.functions.isPortable(node));
    need(!call, `${call?.function_name ?? call?.column_names?.[0]} may differ between shards`);
  }

  async #fetchScan(
    { view, from, table, filters, keys = [] }: Scan,
    isRead: (column: Typed) => boolean,
  ): Promise<Fetch> {
    const sent = table.columns.filter(isRead);
    const list = sent.length > 0 ? sent.map(({ name }) => tree.column(name)) : [tree.constant('BOOLEAN', true)];
    const query = tree.select(list, { ...from, column_name_alias: [] }, tree.allOf(filters));
    const fetch = await this.#fetch(view, table.columns, sent, query, spreadOf(query, this.#knowledge)?.only);
    // The reads of its subqueries follow.
    const own = fetch.fragment.reads[0] as Read;
    return { ...fetch, fewKeys: [...(fetch.fewKeys ?? []), ...(await this.#fewKeys(keys, own))] };
  }

  #keyQueriesOf(query: Query): KeyQuery[] {
    const { foreign, joins } = this.#knowledge;
    const applies = foreign.length > 0 && joins && this.#allows('database') && !this.#planning.isForKeys;
    return applies && tree.isSelect(query) ? keyQueriesOf(query, this.#knowledge) : [];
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
    const hasStates = tree.nodesIn(query).some((node) => node.export_state);
    const text = `${unify.length > 0 ? `WITH ${unify.join(', ')} ` : ''}SELECT ${casts.join(', ') || '*'} FROM (${sql}) AS fragment${names}${hasStates ? sameBuild(this.#session) : ''}`;
    const shards = tables.some(({ isSharded }) => isSharded) ? this.#shardsOf(only) : [this.#anyShard()];
    const { reads, fewKeys } = await this.#readsOf(closed);
    const fragment = { text, values, shards, reads };
    return { view, columns, sent: sent.map(({ name }) => name), sql, fragment, fewKeys };
  }

  /** The columns and rows that SQLite, PostgreSQL and CSV files must provide for a query. */
  async #readsOf(whole: Query): Promise<{ reads: Read[]; fewKeys: FewKeys[] }> {
    const { foreign } = this.#knowledge;
    const reads: Read[] = [];
    const fewKeys: FewKeys[] = [];
    for (const { from, query, reads: isRead } of usesIn(whole)) {
      const table = this.#names.tables.get(from.table_name);
      if (table === undefined) continue;
      const isForeign = foreign.includes(table.name) && tree.isSelect(query);
      const filters = isForeign ? await filtersOf(from, query, this.#knowledge) : [];
      for (const reason of new Set(filters.flatMap((filter) => reasonIn(filter) ?? [])))
        this.#declined.push({ rewrite: 'filter in the database', reason: `on ${table.name}, ${reason}` });
      const columns = table.columns.filter(isRead);
      const read: Read = { table: table.name, columns, filters, conditions: [], isWhole: !table.isSharded };
      reads.push(read);
      // The database finds the keys of its own tables by itself.
      const keys = (isForeign ? this.#keyQueriesOf(query) : []).filter(
        (each) => each.narrowed.source?.from === from && !foreign.includes(each.query.from_table.table_name ?? ''),
      );
      fewKeys.push(...(await this.#fewKeys(keys, read)));
    }
    return { reads, fewKeys };
  }

  async #fewKeys(keys: readonly KeyQuery[], read: Read): Promise<FewKeys[]> {
    const found = [];
    for (const { narrowed, query } of keys) {
      const column = typedOf(narrowed) as Typed;
      const planner = new Planner({ ...(this.#planning.original ?? this.#planning), isForKeys: true });
      planner.#views = this.#views;
      const fetch = await this.#attempt('few keys', query, () => planner.#keysOf(query, column));
      this.#views = planner.#views;
      if (fetch !== undefined) found.push({ read, column, fetch });
    }
    this.#isTentative ||= found.length > 0;
    return found;
  }

  /** Fetches the values of a query, up to one more than count as few. */
  async #keysOf(query: Select, sought: Typed): Promise<Fetch> {
    this.#needPortable(query);
    const { only } = ofQuery(query, this.#knowledge);
    const [key] = (await this.#describe(query)) ?? [];
    need(key, 'it needs columns of the query around it');
    need(areKeys(sought, key), `it looks for ${sought.type} among ${key.type}`);
    const limit = tree.constant('INTEGER', maxOperands + 1);
    const first = { ...query, modifiers: [{ type: 'LIMIT_MODIFIER', limit, offset: null, limit_type: 'ROW_COUNT' }] };
    const columns = [{ name: gathered(0), type: key.type }];
    return this.#delegated(first, await this.#fetch(this.#nextView(), columns, columns, first, only));
  }

  get #hasDefaultCollation(): boolean {
    return Boolean(this.#planning.shards[0]?.settings['default_collation']);
  }

  #shardsOf(keys: readonly string[] | undefined): ShardId[] | undefined {
    if (keys === undefined || !this.#allows('keys')) return undefined;
    const holders = keys
      .map(placeOf)
      .map((hash) =>
        this.#planning.shards.find(({ range = [1, 0] }) => Number(range[0]) <= hash && hash <= Number(range[1])),
      );
    return holders.includes(undefined) ? undefined : [...new Set(holders.map((holder) => holder?.shard as ShardId))];
  }

  /** Picks a shard by the statement's text, so that a repeated statement finds its columns in that shard's cache. */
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
    this.#steps += 1;
    const printed = await this.#print(this.#closed(query));
    return printed && this.#planning.binder.tryDescribe(printed);
  }

  #print(query: Query): Promise<Bound | undefined> {
    return this.#session.print(query, this.#planning.statement.values).catch(() => undefined);
  }

  #allows(rewrite: Rewrite): boolean {
    return !this.#planning.without.includes(rewrite);
  }

  #nextView(): string {
    return `muster_rows_${(this.#views += 1)}`;
  }
}

/** A WHERE clause that fails on another version of DuckDB, since the states of aggregates may differ between builds. */
const sameBuild = ({ api }: Session): string =>
  ` WHERE CASE version() WHEN ${tree.literal(api.version())} THEN true ELSE error('A shard has DuckDB ' || version()) END`;

const haveSameTypes = (some: readonly Typed[] | undefined, others: readonly Typed[]): boolean =>
  some?.length === others.length && some.every(({ type }, at) => type === others[at]?.type);

/**
 * Of `a.x = b.y`, where b has filters: a needs only the rows with `x IN (SELECT y FROM b WHERE …)`. That pays if b is a
 * whole table, or if both are in one database and meet on their shard columns.
 */
function narrowing(
  { narrowed, partner }: Link,
  filters: Outer['filters'],
  isInDatabase: boolean,
): [Source, Expression] | undefined {
  const areColocated =
    isInDatabase && [narrowed, partner].every(({ name, source }) => source?.table?.key?.column === name);
  if (!narrowed.source?.table?.isSharded || !partner.source?.table) return undefined;
  if (partner.source.table.isSharded && !areColocated) return undefined;
  if (!filters.has(partner.source) || typedOf(narrowed)?.type !== typedOf(partner)?.type) return undefined;
  const node = tree.select(
    [tree.column(partner.name)],
    partner.source.from,
    tree.allOf(filters.get(partner.source) ?? []),
  );
  const test = { class: 'SUBQUERY', type: 'SUBQUERY', subquery_type: 'ANY', comparison_type: 'COMPARE_EQUAL' };
  return [narrowed.source, { ...test, child: tree.column(narrowed.name), subquery: { node } }];
}
