// Decides whether each shard can run a query on its own rows. `ofQuery` returns a `Spread`, which says how the result
// is divided among the shards, or throws `Declined`. `Block` analyses one SELECT: it follows the shard columns through
// joins, filters and groups, and checks that rows which must meet are on the same shard.
import { need, reasonOf } from './declined.ts';
import type { Functions } from './functions.ts';
import type { Formula } from './schema.ts';
import type { Column, NameResolver, Scope, Source } from './name-resolver.ts';
import { computedKey, indexOf, renumbered, resolve, resolveKey, rootOf } from './name-resolver.ts';
import type { Expression, From, Join, Query, Select } from './tree.ts';
import { column, conjunctsOf, folded, isColumn, isJoin, isSelect, modifierOf, ownNodesIn, valueOf } from './tree.ts';

/** A column whose value decides the shard of its row, unless it is null. */
interface Key {
  readonly domain: string;
  readonly hasNulls: boolean;
}

/** The index of a column of a result, or a formula over those. */
type Place = number | Formula;

export interface Spread {
  /** False: every shard gets the same rows. True: the rows of all shards together are the result. */
  readonly isSharded: boolean;
  readonly keys: readonly (readonly [Place, Key])[];
  /** After an exchange: rows that agree in all columns of one of these lists, also in nulls, are on one shard. */
  readonly together?: readonly (readonly Place[])[] | undefined;
  /** Only the shards of these keys of the ring have rows. Undefined: any may. */
  readonly only?: readonly string[] | undefined;
  /** For each row of the outer query, the shard of that row has all that this subquery reads. */
  readonly isAnchored?: boolean;
}

const whole: Spread = { isSharded: false, keys: [] };

/** Aggregates whose results do not depend on the order of the rows, so all shards agree on them. */
const orderless = /^(count|count_star|count_if|sum|avg|min|max|bool_and|bool_or|median)$/;

const apart = 'it joins sharded tables that do not meet on their shard columns';

export interface Knowledge {
  readonly names: NameResolver;
  readonly functions: Functions;
  readonly values: readonly unknown[];
  /** Whether two sharded tables may meet on a shard. */
  readonly joins: boolean;
  /**
   * Caches the spreads of the queries in FROM. If each entry of WITH read the one before it twice, the work would
   * double with each.
   */
  readonly spreads: Map<Query, Spread>;
  /** The first half of a split runs in the database of one shard, where all rows meet. */
  readonly isInDatabase?: boolean;
}

/** Undefined: the shards cannot run this query each by itself. */
export function spreadOf(query: Query, knowledge: Knowledge): Spread | undefined {
  try {
    return ofQuery(query, knowledge);
  } catch (error) {
    reasonOf(error);
    return undefined;
  }
}

/** With `rowsOnly`, the query's grouping, order and limit do not count. @throws Declined unless each shard has some of its rows */
export function shardedSpreadOf(query: Query, knowledge: Knowledge, { rowsOnly = false } = {}): Spread {
  if (knowledge.isInDatabase) return whole;
  const spread = rowsOnly && isSelect(query) ? new Block(query, knowledge).rows : ofQuery(query, knowledge);
  need(spread.isSharded, 'it reads only whole tables');
  return spread;
}

/** Returns a test of whether each value of an expression is on one shard, for each of the groups. The rows of the query must have a spread. */
export function keyTest(
  query: Select,
  knowledge: Knowledge,
  groups: readonly Expression[],
): (node: Expression) => boolean {
  if (knowledge.isInDatabase) return () => false;
  const block = new Block(query, knowledge);
  return (node) => block.keyOf(node) !== undefined || block.areTogether([...groups, node]);
}

/** @throws Declined if it needs the rows of several shards in one place */
export function ofQuery(query: Query, knowledge: Knowledge, outer?: Block): Spread {
  if (isSelect(query)) return new Block(query, knowledge, outer).result();
  need(
    query.type === 'SET_OPERATION_NODE' && query.modifiers.length === 0,
    'it is recursive, or sorts or cuts the rows of several queries',
  );
  const parts = (query.children ?? []).map((child) => ofQuery(child, knowledge));
  if (parts.every(({ isSharded }) => !isSharded)) return whole;
  need(
    query.setop_type === 'UNION' && query.setop_all && parts.every(({ isSharded }) => isSharded),
    'it combines queries by more than UNION ALL of sharded rows',
  );
  return { isSharded: true, keys: [] };
}

export const clausesOf = (query: Select): unknown[] => [
  query.select_list,
  query.group_expressions,
  query.having,
  query.qualify,
  query.modifiers,
];

export const isGrouped = (query: Select, functions: Functions): boolean =>
  query.group_sets.length > 0 ||
  query.having !== null ||
  query.aggregate_handling !== 'STANDARD_HANDLING' ||
  ownNodesIn(clausesOf(query)).some((node) => functions.isAggregate(node));

/** The expressions that a query groups by, without positions and aliases. Undefined: they are not certain. */
export function groupsOf(query: Select, scope: Scope, functions: Functions): readonly Expression[] | undefined {
  const list = query.select_list;
  const hasStar = ownNodesIn(list).some((node) => node.class === 'STAR');
  if (query.aggregate_handling !== 'STANDARD_HANDLING') {
    const plain = list.filter(
      (item) => !ownNodesIn(item).some((node) => functions.isAggregate(node) || node.class === 'WINDOW'),
    );
    return hasStar ? undefined : plain.filter((item) => ownNodesIn(item).some(isColumn));
  }
  const groups = query.group_expressions.map((group) => {
    if (group.class === 'CONSTANT') return hasStar ? undefined : list[Number(valueOf(group, [])) - 1];
    const name = group.column_names?.length === 1 ? folded(group.column_names[0] ?? '') : undefined;
    const aliased = list.filter(({ alias = '' }) => folded(alias) === name);
    if (aliased.length === 0 || scope.columns.some((each) => each.name === name)) return group;
    return aliased.length === 1 && !scope.isOpen ? aliased[0] : undefined;
  });
  return groups.includes(undefined) ? undefined : (groups as Expression[]);
}

/** Sharded sources that are known to meet only within a shard. */
type Team = Set<From | 'outer'>;

/** One SELECT. */
class Block {
  /** Of FROM and WHERE. */
  readonly rows: Spread;
  readonly #query: Select;
  readonly #knowledge: Knowledge;
  readonly #outer: Block | undefined;
  readonly #scope: Scope;
  readonly #keys = new Map<Column, Key>();
  readonly #teams = new Map<From | 'outer', Team>();
  readonly #sources = new Map<From, Spread>();
  #together: readonly (readonly Column[])[] = [];
  #only: readonly string[] | undefined;

  constructor(query: Select, knowledge: Knowledge, outer?: Block) {
    this.#query = query;
    this.#knowledge = knowledge;
    this.#outer = outer;
    this.#scope = knowledge.names.inSelect(query, outer && outer.#scope);
    const sharded = this.#from(query.from_table);
    const conditions = conjunctsOf(query.where_clause);
    for (const condition of conditions) this.#learn(condition, this.#scope);
    need(this.#areOneTeam(sharded), apart);
    for (const node of ownNodesIn([query.where_clause, clausesOf(query)]))
      if (node.class === 'SUBQUERY') this.#subquery(node, sharded.length > 0, conditions.includes(node));
    const isAnchored = sharded[0] !== undefined && this.#teamOf(sharded[0]).has('outer');
    const only = this.#only ?? this.#sources.get(query.from_table)?.only;
    this.rows = { isSharded: sharded.length > 0, keys: [], only, isAnchored };
  }

  result(): Spread {
    const [query, { functions, names }] = [this.#query, this.#knowledge];
    const nodes = ownNodesIn(clausesOf(query));
    const [aggregates, windows] = [
      nodes.filter((node) => functions.isAggregate(node)),
      nodes.filter((node) => node.class === 'WINDOW'),
    ];
    // An aggregate of outer columns alone belongs to the outer query.
    for (const columns of this.#outer ? aggregates.map((node) => ownNodesIn(node).filter(isColumn)) : [])
      need(
        columns.length === 0 || columns.some((node) => rootOf(this.#scope, node)),
        'a subquery aggregates columns of the query around it',
      );
    if (this.rows.isAnchored) return this.rows;
    const distinct = modifierOf(query, 'DISTINCT');
    need(!modifierOf(query, 'LIMIT') && !distinct?.distinct_on_targets?.length, 'it has LIMIT or DISTINCT ON');
    if (!this.rows.isSharded) {
      need(
        windows.length === 0 && aggregates.every((node) => orderless.test(folded(node.function_name ?? ''))),
        'shards may differ in a window or aggregate over a whole table',
      );
      return whole;
    }
    const isKey = (node: Expression): boolean => this.keyOf(node)?.hasNulls === false;
    if (isGrouped(query, functions)) {
      const groups = groupsOf(query, this.#scope, functions) ?? [];
      const sets = query.group_sets.length > 0 ? query.group_sets : [[...groups.keys()]];
      const own = groups.filter((_, at) => sets[0]?.includes(at));
      need(
        sets.length === 1 && (own.some(isKey) || this.areTogether(own)),
        'it is not grouped by a shard column without nulls',
      );
    }
    const results = names.resultsOf(query)?.map((result) => result.key) ?? [];
    const keys = [...this.#keys].flatMap(([each, key]) =>
      placesOf(each, results).map((place) => [place, key] as const),
    );
    const together = this.#together
      .map((list) => list.map((each) => placesOf(each, results)[0]))
      .filter((list): list is Place[] => !list.includes(undefined));
    need(!modifierOf(query, 'ORDER'), 'it has ORDER BY');
    need(
      windows.every(({ partitions = [] }) => partitions.some(isKey) || this.areTogether(partitions)),
      'a window is not partitioned by a shard column without nulls',
    );
    need(
      !distinct || together.length > 0 || keys.some(([, key]) => !key.hasNulls),
      'its DISTINCT has no shard column without nulls',
    );
    return { ...this.rows, keys, together };
  }

  areTogether(nodes: readonly Expression[]): boolean {
    const columns = nodes.map((node) => resolveKey(this.#scope, node));
    return this.#together.some((list) => list.every((each) => columns.includes(each)));
  }

  keyOf(node: Expression): Key | undefined {
    const found = resolveKey(this.#scope, node);
    return found && this.#keys.get(found);
  }

  /** Returns its sharded sources. */
  #from(from: From): From[] {
    if (isJoin(from)) return this.#join(from);
    const spread = this.#spreadOfSource(from);
    const source = this.#knowledge.names.of(from).sources[0] as Source;
    const columnAt = (place: Place): Column | undefined =>
      typeof place === 'number' ? source.columns[place] : computedKey(source, place);
    const lists = spread.together?.map((list) => list.map(columnAt) as Column[]) ?? [];
    this.#together = [...this.#together, ...lists];
    for (const [place, key] of spread.keys) {
      const found = columnAt(place);
      if (found !== undefined) this.#keys.set(found, key);
    }
    this.#sources.set(from, spread);
    return spread.isSharded ? [from] : [];
  }

  #spreadOfSource(from: From): Spread {
    const { names, spreads } = this.#knowledge;
    const [table, query] = [names.tables.get(from.table_name ?? ''), names.queryOf(from)];
    if (query !== undefined) {
      const spread = spreads.get(query) ?? ofQuery(query, this.#knowledge);
      spreads.set(query, spread);
      return spread;
    }
    if (table === undefined) return this.#needWhole(from);
    const placeOf = (name: string): Place =>
      table.formulas?.get(name) ?? table.columns.findIndex((each) => folded(each.name) === name);
    return {
      isSharded: table.isSharded,
      keys: table.key ? [[placeOf(table.key.column), table.key]] : [],
      together: table.together && [table.together.map(placeOf)],
    };
  }

  #needWhole(tree: unknown): Spread {
    for (const { subquery } of ownNodesIn(tree))
      need(
        !subquery || !ofQuery(subquery.node, this.#knowledge, this).isSharded,
        'a subquery in ON or in the arguments of a source reads a sharded table',
      );
    return whole;
  }

  #join(join: Join): From[] {
    const { names } = this.#knowledge;
    need(
      /^(REGULAR|CROSS)$/.test(join.ref_type) && /^(INNER|LEFT|RIGHT|FULL|OUTER|SEMI|ANTI)$/.test(join.join_type),
      `it has a ${join.ref_type} join`,
    );
    const [left, right] = [this.#from(join.left), this.#from(join.right)];
    this.#needWhole(join.condition);
    const scope = names.inCondition(join);
    const pairs = [
      ...conjunctsOf(join.condition).map((condition) => equated(condition, scope)),
      ...join.using_columns.map((name) => [join.left, join.right].map((side) => resolve(names.of(side), column(name)))),
    ];
    if (join.join_type === 'INNER') {
      for (const pair of pairs) this.#equate(pair, true);
      return [...left, ...right];
    }
    // A side whose rows count even without a partner must not be on every shard.
    const [keepsLeft, keepsRight] = [join.join_type !== 'RIGHT', /RIGHT|FULL|OUTER/.test(join.join_type)];
    need(
      !(keepsLeft && left.length === 0 && right.length > 0) && !(keepsRight && right.length === 0 && left.length > 0),
      'an outer join keeps the rows of a table that every shard has',
    );
    need(this.#areOneTeam(left) && this.#areOneTeam(right), apart);
    for (const pair of pairs) this.#equate(pair, false);
    need(this.#areOneTeam([...left, ...right]), apart);
    const getsNulls = ({ source }: Column): boolean =>
      (keepsLeft && right.includes(source?.from as From)) || (keepsRight && left.includes(source?.from as From));
    for (const [each, key] of this.#keys) {
      // A formula such as coalesce(x, 0) has a value for those nulls, on any shard.
      if (getsNulls(each) && each.formula) this.#keys.delete(each);
      else if (getsNulls(each)) this.#keys.set(each, { ...key, hasNulls: true });
    }
    this.#together = this.#together.filter((list) => !list.some(getsNulls));
    return [...left, ...right];
  }

  #learn(condition: Expression, scope: Scope): void {
    this.#equate(equated(condition, scope), true);
    const [tested, ...options] = optionsOf(condition);
    const domain = tested && this.keyOf(tested)?.domain;
    const keys = options.map((option) => ringKeyOf(valueOf(option, this.#knowledge.values), domain));
    if (keys.length > 0 && !keys.includes(undefined)) this.#only ??= keys as string[];
  }

  /** `filters`: rows in which the two differ are dropped, and so are those with a null. */
  #equate(pair: readonly (Column | undefined)[], filters: boolean): void {
    const sides = pair.map((each) => {
      const own = each && this.#keys.get(each);
      if (each === undefined || own === undefined)
        return { member: 'outer' as const, key: each && this.#outerKeyOf(each) };
      if (filters) this.#keys.set(each, { ...own, hasNulls: false });
      return { member: each.source?.from as From, key: own };
    });
    const [a, b] = sides;
    if (!this.#knowledge.joins || a?.key === undefined || a.key.domain !== b?.key?.domain) return;
    const team = new Set([...this.#teamOf(a.member), ...this.#teamOf(b.member)]);
    for (const member of team) this.#teams.set(member, team);
  }

  #outerKeyOf(found: Column): Key | undefined {
    const outer = this.#outer;
    return outer && (outer.#keys.get(found) ?? outer.#outerKeyOf(found));
  }

  #teamOf(member: From | 'outer'): Team {
    return this.#teams.get(member) ?? new Set([member]);
  }

  #areOneTeam([first, ...others]: readonly From[]): boolean {
    return first === undefined || others.every((other) => this.#teamOf(first).has(other));
  }

  /** `isCondition`: null counts as false, so it does not matter that another shard may have a null. */
  #subquery(node: Expression, isSharded: boolean, isCondition: boolean): void {
    const inner = ofQuery(node.subquery?.node as Query, this.#knowledge, this);
    if (!inner.isSharded) return;
    const elsewhere = 'a subquery needs the rows of other shards';
    need(isSharded && this.#knowledge.joins, elsewhere);
    if (inner.isAnchored) return;
    const [sought, among] = [
      node.child ? this.keyOf(node.child) : undefined,
      inner.keys.find(([place]) => place === 0)?.[1],
    ];
    need(
      node.subquery_type === 'ANY' &&
        node.comparison_type === 'COMPARE_EQUAL' &&
        sought &&
        sought.domain === among?.domain,
      elsewhere,
    );
    need(isCondition || (!sought.hasNulls && !among.hasNulls), elsewhere);
  }
}

/** Where the results of a query have a key: as columns, or in the columns of its formula. */
function placesOf(key: Column, results: readonly (Column | undefined)[]): Place[] {
  const formula = key.formula && renumbered(key.formula, (node) => results.indexOf(key.source?.columns[indexOf(node)]));
  return [...[...results.keys()].filter((at) => results[at] === key), ...(formula ? [formula] : [])];
}

export const equated = ({ type, left, right }: Expression, scope: Scope): (Column | undefined)[] =>
  type === 'COMPARE_EQUAL' && left && right ? [resolveKey(scope, left), resolveKey(scope, right)] : [];

/** Of `x = a` or `x IN (a, b)`: x, and then its options. */
function optionsOf({ type, left, right, children = [] }: Expression): readonly Expression[] {
  if (type === 'COMPARE_EQUAL' && left && right) return isColumn(left) ? [left, right] : [right, left];
  return type === 'COMPARE_IN' ? children : [];
}

/** The text of a key, if no other spelling is equal to it. */
function ringKeyOf(value: bigint | string | undefined, domain: string | undefined): string | undefined {
  if (value === undefined) return undefined;
  const text = String(value);
  if (domain === 'integer by ring') return /^(0|-?[1-9]\d*)$/.test(text) ? text : undefined;
  if (domain === 'UUID by ring') return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(text) ? text : undefined;
  return domain === 'VARCHAR by ring' && typeof value === 'string' ? value : undefined;
}
