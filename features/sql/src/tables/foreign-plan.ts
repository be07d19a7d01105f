// Finds what SQLite or PostgreSQL can do of a shard's query. `filtersOf` gives the filters of one table. `splitForDatabase`
// and `workOf` give it the whole query, with its joins, up to its groups or first rows. DuckDB computes the rest from that
// result. Each shard then checks that its columns mean the same in its database.
import { need, reasonOf } from './declined.ts';
import type { Typed } from './messages.ts';
import { expands, qualified, resolve, type Scope, type Source } from './name-resolver.ts';
import { conditionsOf, filteredBy, joinConditions, linksIn, withImplied } from './reads.ts';
import { gathered, type Split, splitGroups, splitTop } from './splits.ts';
import { clausesOf, isGrouped } from './spread.ts';
import { inTurn, TermBuilder, type Translating } from './term-builder.ts';
import { type Item, type Joined, kindOf, reasonIn, type Term, type Work } from './terms.ts';
import type { Expression, From, Select } from './tree.ts';
import * as tree from './tree.ts';
import { truncationOf } from './truncations.ts';

/** Over how many joins a filter reaches other tables. */
const maxHops = 2;

/** The conditions on one table of a query: its own, and that a filtered table which it joins has its key. */
export async function filtersOf(from: From, query: Select, context: Translating): Promise<Term[]> {
  const { names, foreign } = context;
  const [source] = names.of(from).sources;
  if (source?.table === undefined) return [];
  const placed = withImplied(conditionsOf(query, names));
  const links = linksIn(placed).filter(({ partner }) => foreign.includes(partner.source?.table?.name ?? ''));
  const builder = new TermBuilder(context);
  builder.source(source);
  async function filtersOn(target: Source, path: readonly Source[]): Promise<Term[]> {
    const own = placed.filter((each) => filteredBy(each) === target);
    const filters = await inTurn(own, ({ condition, scope }) => builder.filter(condition, scope));
    for (const { narrowed, partner } of path.length < maxHops ? links : []) {
      const other = partner.source as Source;
      if (narrowed.source !== target || path.includes(other)) continue;
      const term = await builder.among(narrowed, partner, () => filtersOn(other, [...path, target]));
      if (term.is === 'among' && term.filters.length > 0) filters.push(term);
    }
    return filters;
  }
  return filtersOn(source, []);
}

/** Splits a query with groups or a limit as if the database were its only shard. @throws Declined */
export function splitForDatabase(query: Select, results: readonly Typed[], context: Translating): Split {
  const knowledge = { ...context, isInDatabase: true };
  const nodes = tree.ownNodesIn(clausesOf(query));
  const distinct = tree.modifierOf(query, 'DISTINCT');
  need(!nodes.some(tree.isQuery), 'it has a subquery outside WHERE');
  if (isGrouped(query, context.functions)) return splitGroups(query, results, knowledge, context.session);
  need(
    !distinct?.distinct_on_targets?.length && !nodes.some((node) => node.class === 'WINDOW'),
    'it has DISTINCT ON or a window',
  );
  if (!distinct) return splitTop(query, results, knowledge);
  return splitGroups({ ...query, aggregate_handling: 'FORCE_AGGREGATES' }, results, knowledge, context.session);
}

/**
 * The first half of such a split for the database. `columns` are those of its result, and `list` computes the half's own
 * columns from them. `types`: those of the half. @throws Declined
 */
export async function workOf(
  query: Select,
  types: readonly Typed[],
  context: Translating,
): Promise<{ work: Work; columns: Typed[]; list: Expression[] }> {
  const builder = new TermBuilder(context);
  const scope = context.names.inSelect(query);
  const from = await joinedOf(query.from_table, builder, context);
  const filters = await inTurn(tree.conjunctsOf(query.where_clause), (each) => builder.filter(each, scope));
  for (const reason of filters.map(reasonIn)) need(!reason, reason ?? '');
  // A database would try each pair of rows, which DuckDB does much faster.
  const linked = new Set(linksIn(conditionsOf(query, context.names)).map(({ placed }) => placed));
  need(linked.size >= scope.sources.length - 1, 'it joins tables without equal columns');
  const selected = withoutStars(query, context);
  const hasGroups = isGrouped(query, context.functions);
  const first = hasGroups ? undefined : await firstRowsOf(query, selected, builder, context);
  const result = new Result(builder, scope, context, hasGroups);
  const list = [];
  for (const [at, item] of selected.entries())
    list.push({ ...(await result.of(item, types[at] as Typed)), alias: gathered(at) });
  need(result.items.length > 0, 'it selects no column');
  return { work: { from, filters, items: result.items, first }, columns: result.columns, list };
}

async function joinedOf(from: From, builder: TermBuilder, context: Translating): Promise<Joined> {
  const { names } = context;
  if (!tree.isJoin(from)) return builder.source(names.of(from).sources[0]);
  const { join_type: type, ref_type: kind } = from;
  need(/^(REGULAR|CROSS)$/.test(kind) && /^(INNER|LEFT|RIGHT)$/.test(type), `it has a ${kind} ${type} join`);
  const sides = type === 'RIGHT' ? [from.right, from.left] : [from.left, from.right];
  const [left, right] = (await inTurn(sides, (side) => joinedOf(side, builder, context))) as [Joined, Joined];
  const on = await inTurn(joinConditions(from, names), (each) =>
    builder.term(each, names.inCondition(from), 'boolean'),
  );
  return { left, right, isOuter: type !== 'INNER', on };
}

function withoutStars(query: Select, { names }: Translating): Expression[] {
  return query.select_list.flatMap((item) => {
    if (!tree.nodesIn(item).some(expands)) return item;
    const columns = names.resultsOf({ ...query, select_list: [item] } as Select)?.map(({ column }) => column);
    need(
      columns?.every((column) => column?.source),
      'it has unnest, or a star that changes columns',
    );
    return (columns ?? []).flatMap((column) => (column ? qualified(column) : []));
  });
}

async function firstRowsOf(
  query: Select,
  selected: readonly Expression[],
  builder: TermBuilder,
  { names, settings }: Translating,
): Promise<Work['first']> {
  const count = tree.modifierOf(query, 'LIMIT')?.limit?.literal?.text;
  need(count, 'the number of rows is not known');
  need(
    settings['default_order'] === 'ASCENDING' && settings['default_null_order'] === 'NULLS_LAST',
    'a setting changes the order',
  );
  const orders = await inTurn(tree.modifierOf(query, 'ORDER')?.orders ?? [], async (order) => {
    const term = await builder.term(
      selected[Number(order.expression.literal?.text) - 1] as Expression,
      names.inSelect(query),
    );
    need(term.is !== 'value', 'it is sorted by a constant');
    return { term, isDescending: order.type === 'DESCENDING', hasNullsFirst: order.null_order === 'NULLS FIRST' };
  });
  return { count: Number(count), orders };
}

/**
 * Collects the columns that a database sends. For a group it need not compute the expression: it groups by the columns
 * in it, or by the days of a time, and DuckDB combines the groups whose expressions are equal.
 */
class Result {
  readonly items: Item[] = [];
  readonly columns: Typed[] = [];
  readonly #builder: TermBuilder;
  readonly #scope: Scope;
  readonly #context: Translating;
  readonly #hasGroups: boolean;

  constructor(builder: TermBuilder, scope: Scope, context: Translating, hasGroups: boolean) {
    this.#builder = builder;
    this.#scope = scope;
    this.#context = context;
    this.#hasGroups = hasGroups;
  }

  /** Returns the expression that gives an item of the select list from the database's result. */
  async of(node: Expression, { type }: Typed): Promise<Expression> {
    if (this.#context.functions.isAggregate(node)) return this.#add(await this.#aggregate(node), type);
    const changes = new Map<Expression, Expression>();
    await this.#visit(node, changes, true);
    return tree.replaced(node, (each) => changes.get(each));
  }

  async #aggregate(node: Expression): Promise<Item> {
    const aggregate = tree.folded(node.function_name ?? '').replace('count_star', 'count');
    const [argument] = tree.argumentsOf(node);
    need(/^(count|sum|min|max)$/.test(aggregate), 'it needs more than count, sum, avg, min and max');
    return {
      aggregate,
      term: argument && (await this.#builder.term(argument, this.#scope)),
      filter: node.filter ? await this.#builder.term(node.filter, this.#scope, 'boolean') : undefined,
    };
  }

  async #visit(node: Expression, changes: Map<Expression, Expression>, isWhole = false): Promise<void> {
    need(node.class !== 'LAMBDA', 'it has a lambda');
    if (tree.isColumn(node)) {
      const term = this.#builder.column(resolve(this.#scope, node));
      const hasManyValues = /decimal|double|timestamp|instant/.test(kindOf(term));
      need(
        isWhole || !this.#hasGroups || !hasManyValues,
        `it groups by a function of "${term.name}" that only DuckDB has`,
      );
      changes.set(node, this.#add({ term }, term.type));
    } else if (!this.#hasGroups || !(await this.#coarsen(node, changes))) {
      for (const operand of tree.operandsOf(node)) await this.#visit(operand, changes);
    }
  }

  /** Returns whether the database can group by less than the columns of this expression. */
  async #coarsen(node: Expression, changes: Map<Expression, Expression>): Promise<boolean> {
    try {
      const [time, unit] = truncationOf(node, this.#context.values) ?? [];
      if (time && unit) {
        const term = this.#builder.column(resolve(this.#scope, time));
        need(/timestamp|instant/.test(kindOf(term)), 'it is no time of day');
        changes.set(time, this.#add({ term, unit }, term.type));
        return true;
      }
      if (!node.type?.startsWith('COMPARE_')) return false;
      const term = await this.#builder.term(node, this.#scope);
      if (term.is === 'call') changes.set(node, this.#add({ term }, term.type));
      return term.is === 'call';
    } catch (error) {
      reasonOf(error);
      return false;
    }
  }

  #add(item: Item, type: string): Expression {
    const known = this.items.findIndex((other) => JSON.stringify(other) === JSON.stringify(item));
    if (known >= 0) return tree.column(gathered(known));
    this.columns.push({ name: gathered(this.items.length), type });
    return tree.column(gathered(this.items.push(item) - 1));
  }
}
