// Follows the restricted columns of databases and files through a statement, and checks each use of them.
// If it cannot tell which column a name or a position means, it checks all candidates.
//
// A column is restricted if DuckDB might sort, compare or cast it differently from its source. The origins of a value
// are the restrictions that it inherits from columns. `Uses` walks the tree: each `of…` method returns the fields or
// origins of a node, and calls `checkUse` where a value is used. The patterns at the top classify functions by how they
// use their arguments.
import { mayMiss } from './file-cells.ts';
import { commonLanguage, type Sorted, type Sortings } from './language-order.ts';
import { checkUse, type Origins, type Use } from './restrictions.ts';
import type { Table } from './schema.ts';
import type { Expression, From, Join, Node, Query, Select } from './tree.ts';
import { column, folded, isJoin, isQuery, isSelect, isTable, nodesIn } from './tree.ts';

/** A column of a table or a result. Without a name, it stands for any number of columns. */
interface Field {
  readonly name: string | undefined;
  readonly origins: Origins;
  /** The alias of its table. */
  readonly source?: string;
  /** For a column of a result: the expression that its own ORDER BY can write for it. */
  readonly value?: Expression | undefined;
  /** It is known to be no text. */
  readonly isTyped?: boolean | undefined;
  /** USING has merged it with another column, so `*` leaves it out. */
  readonly isMerged?: boolean;
}

interface Scope {
  readonly fields: readonly Field[];
  readonly outer: Scope | undefined;
}

/** The parts of nodes that only this file reads. */
interface Parts {
  readonly case_checks?: readonly Readonly<Record<'when_expr' | 'then_expr', Expression>>[];
  readonly else_expr?: Expression;
}

const names = (list: string): RegExp => new RegExp(`^(?:${list.trim().split(/\s+/).join('|')})$`);

/** Functions that return their arguments without looking at them. */
const carries =
  names(`any_value arbitrary first last (first|last|nth)_value lag lead list array_agg list_value unnest unlist if ifnull
  struct_pack row (array|list|struct)_extract`);
const sorts =
  names(`min max greatest least median mode mad \\w*quantile\\w* percentile\\w* histogram\\w* \\w*sort \\w*grade_up
  (list|array)_(min|max|median|mode|aggr\\w*|transform|apply|filter|reduce) apply filter reduce aggregate`);
const computes = names(String.raw`[-+*/%^] // \*\* sum avg mean product round abs floor ceil(ing)? stddev\w* var_\w+`);
/** Functions that cut or transform a text, so that it is no longer the number or time of a cell. */
const cuts = names(
  'substr substring\\w* left right \\w*split\\w* string_to_array regexp_extract\\w* array_slice md5 sha\\d+ typeof',
);
const picksByOrder = names('arg_?(min|max)\\w* (min|max)_by');
const compares = names(`nullif contains approx_count_distinct approx_top_k entropy
  (list|array)_(contains|has\\w*|position|indexof|distinct|unique|intersect) && @> <@`);
const copiesText =
  names(`lower upper lcase ucase len length char_length \\|\\| concat concat_ws string_agg substr substring left right
  [lr]?trim md5 !?~~\\*`);
const matches = names('!?~~ !?~~~ \\w*like_escape regexp_\\w+ suffix ends_with');
/** Functions whose results are not text, and so have no collation. */
const measures =
  names(`len length char_length strlen strpos instr position ascii unicode contains starts_with ends_with prefix suffix
  !?~~[~*]? \\w*like_escape regexp_(matches|full_match) approx_count_distinct entropy hash (try_)?strptime levenshtein \\w+_similarity
  (json_)?array_length json_(valid|exists|contains) (list|array)_(contains|has\\w*|position|indexof|unique)`);

/**
 * Drops the language from the origins of a value that may come from another column, so that it is not sorted by that
 * language.
 */
const unsure = (origins: Origins): Origins => origins.map((each) => ({ ...each, language: undefined }));

const originsIn = (fields: readonly Field[]): Origins =>
  fields.flatMap(({ name, origins }) => (name === undefined ? unsure(origins) : origins));

const collated: Origins = [{ kind: 'stated', table: '', column: '', has: 'COLLATE' }];

/** A text that is computed from another one has its collation. */
const inherited = (origins: Origins): Origins => origins.filter(({ kind }) => kind === 'order' || kind === 'stated');

function originsAt(fields: readonly Field[], index: number): Origins {
  const open = fields.findIndex(({ name }) => name === undefined);
  return open >= 0 && open <= index ? unsure(originsIn(fields.slice(open))) : originsIn(fields.slice(index, index + 1));
}

/** The expression that a term of ORDER BY stands for. Undefined: that is not certain. */
function valueOfTerm(term: Expression, results: readonly Field[]): Expression | undefined {
  if (term.class === 'STAR' || term.class === 'POSITIONAL_REFERENCE') return undefined;
  if (term.literal) return results[Number(term.literal.text) - 1]?.value;
  const [first, second] = results.filter(({ name }) => isName(term) && name === folded(term.column_names?.[0] ?? ''));
  if (first === undefined) return term;
  return second ? undefined : first.value;
}

const isName = (node: Expression): boolean => node.column_names?.length === 1;

/** Names a column that `*` or `table.*` stands for. Undefined: no name tells it from the others. */
function referenceTo({ name, source }: Field, all: readonly Field[], table: string): Expression | undefined {
  const namesakes = all.filter((field) => field.name === name);
  if (!name || namesakes.filter((field) => field.source === source).length > 1) return undefined;
  const isShared = !table && namesakes.some(({ isMerged }) => isMerged);
  return isShared || !source ? column(name) : { ...column(name), column_names: [source, name] };
}

function renamed(fields: readonly Field[], aliases: readonly string[] = []): Field[] {
  const others = fields.filter(({ name }, at) => at >= aliases.length || name === undefined);
  return [...aliases.map((alias, at) => ({ name: folded(alias), origins: originsAt(fields, at) })), ...others];
}

const lookUp = (scope: Scope | undefined, path: readonly string[]): Origins => originsIn(fieldsAt(scope, path));

function fieldsAt(scope: Scope | undefined, path: readonly string[]): readonly Field[] {
  if (scope === undefined) return [];
  const [first, second] = path.map(folded);
  const ofTable = scope.fields.filter(({ source }) => source === first);
  const found = [
    ofTable.filter(({ name }) => second !== undefined && (name ?? second) === second),
    scope.fields.filter(({ name }) => name === first),
    ofTable,
  ].find((fields) => fields.length > 0);
  if (found) return found;
  // The path may begin with the schema.
  const further = first === 'main' ? fieldsAt(scope, path.slice(1)) : fieldsAt(scope.outer, path);
  return [...scope.fields.filter(({ name }) => name === undefined), ...further];
}

const operandsOf = ({ left, right, input, lower, upper, child, children = [] }: Expression): Expression[] =>
  [left, right, input, lower, upper, child, ...children].flatMap((each) => each ?? []);

/** Returns the operands from which an expression picks its result, or builds a list. */
function choicesOf(node: Expression & Parts): readonly Expression[] {
  if (node.case_checks) return [...node.case_checks.map((each) => each.then_expr), node.else_expr ?? []].flat();
  if (node.type === 'OPERATOR_COALESCE' || node.type === 'ARRAY_CONSTRUCTOR') return operandsOf(node);
  const name = folded(node.function_name ?? '');
  const given = node.arguments?.map(({ expression }) => expression) ?? [];
  if (name === 'if') return given.slice(1);
  if (/^(list_value|greatest|least|ifnull)$/.test(name)) return given;
  return /^(min|max|median|mode|any_value|first|last|nullif|unnest)$/.test(name) ? given.slice(0, 1) : [];
}

const isTextType = (cast: Expression): boolean =>
  /^(text|varchar|string|(bp)?char\w*)$/i.test(cast.type_expr?.type_name ?? '');

const unclearAmong = (origins: Origins): Origins => origins.filter(({ kind }) => kind === 'unclear');

/** Beside a number or time, DuckDB would cast the cells, and read 1.200 in its own way. */
function checkUnclear(origins: Origins): void {
  const inexact = unclearAmong(origins).filter(({ notation }) => notation !== 'digits');
  checkUse(inexact, 'number');
}

/** '10' would miss the cell 10.00, and '2025-01-31' the cell 01/31/2025. */
function checkSought(origins: Origins, texts: readonly string[]): void {
  const missed = unclearAmong(origins).filter(({ notation }) => texts.some((text) => mayMiss(text, notation)));
  checkUse(missed, 'number');
}

/**
 * `tree` has passed the guard. `hasCollation`: the user has chosen one for all texts. Returns where the statement sorts by language, if it does.
 * @throws ClusterError `bad_options` if the statement might treat a column in another way than its database, or misread the cells of a file
 */
export function checkColumnUses(
  tree: Query,
  values: readonly unknown[],
  tables: ReadonlyMap<string, Table>,
  hasCollation: boolean,
): Sortings | undefined {
  const fields = new Map([...tables].map(([name, table]) => [name, fieldsOf(table, hasCollation)]));
  const uses = new Uses(fields, values);
  uses.ofQuery(tree);
  return uses.terms.size + uses.extremes.size > 0 ? uses : undefined;
}

function fieldsOf({ name: table, columns, restrictions = [] }: Table, hasCollation: boolean): readonly Field[] {
  const all = restrictions
    .filter(({ kind }) => !(hasCollation && (kind === 'order' || kind === 'comparison')))
    .map((each) => ({ ...each, table }));
  return columns.map(({ name, type }) => ({
    name: folded(name),
    isTyped: !/^(VARCHAR|JSON|ENUM|"NULL")/.test(type),
    origins: all.filter(({ column }) => folded(column) === folded(name)),
  }));
}

class Uses implements Sortings {
  readonly terms = new Map<Expression, Sorted>();
  readonly extremes = new Map<Expression, Sorted>();
  /** Of tables, and of the entries of WITH, whose names are unique. */
  readonly #fields: Map<string, readonly Field[]>;
  readonly #values: readonly unknown[];
  /** The subqueries whose result is known not to be text. */
  readonly #typedSubqueries = new Set<Expression>();

  constructor(fields: Map<string, readonly Field[]>, values: readonly unknown[]) {
    this.#fields = fields;
    this.#values = values;
  }

  ofQuery(query: Query, outer?: Scope): readonly Field[] {
    for (const { key, value } of query.cte_map.map)
      this.#fields.set(key, renamed(this.ofQuery(value.query_node, outer), value.aliases));
    const [results, scope] = isSelect(query) ? this.#ofSelect(query, outer) : [this.#ofSet(query, outer), outer];
    // Only a bare name prefers the select list.
    const termOf = (node: Expression): Origins =>
      this.#ofTerm(
        node,
        results,
        scope && isSelect(query) && !isName(node) ? scope : { fields: results, outer: scope },
      );
    for (const { type, orders = [], distinct_on_targets: targets = [], limit, offset } of query.modifiers) {
      for (const { expression } of orders)
        this.#sort(expression, termOf(expression), isSelect(query) ? valueOfTerm(expression, results) : undefined);
      if (type === 'DISTINCT_MODIFIER')
        checkUse(targets.length > 0 ? targets.flatMap(termOf) : originsIn(results), 'group');
      this.#ofAll([limit, offset], outer);
    }
    return results;
  }

  /** `value`: what the term stands for, if a key may take its place. */
  #sort(term: Expression, origins: Origins, value: Expression | undefined): void {
    if (value && commonLanguage(origins)) this.terms.set(term, { value, origins });
    else checkUse(origins, 'order');
  }

  /** A term of ORDER BY, GROUP BY or DISTINCT ON. */
  #ofTerm(node: Expression, results: readonly Field[], scope: Scope): Origins {
    if (node.literal?.kind === 'INTEGER') return originsAt(results, Number(node.literal.text) - 1);
    return node.class === 'STAR' || node.class === 'POSITIONAL_REFERENCE' ? originsIn(results) : this.#of(node, scope);
  }

  #ofSelect(query: Select, outer: Scope | undefined): [readonly Field[], Scope] {
    const results: Field[] = [];
    // An alias of the select list counts only if no table has that name.
    const scope = { fields: this.#ofFrom(query.from_table, outer), outer: { fields: results, outer } };
    for (const item of query.select_list) {
      const fields = this.#ofItem(item, scope);
      // GROUP BY ALL takes the items without an aggregate.
      const mayBeKey = !nodesIn(item).some(({ function_name: name = '' }) => carries.test(name) || sorts.test(name));
      if (query.aggregate_handling === 'FORCE_AGGREGATES' && mayBeKey) checkUse(originsIn(fields), 'group');
      results.push(...fields);
    }
    for (const key of query.group_expressions) checkUse(this.#ofTerm(key, results, scope), 'group');
    this.#ofAll([query.where_clause, query.having, query.qualify], scope);
    return [results, scope];
  }

  #ofItem(item: Expression, scope: Scope): readonly Field[] {
    if (item.class !== 'STAR') {
      const expands = nodesIn(item, (node) => !isQuery(node)).some((node) => node.class === 'STAR');
      const name = expands ? undefined : folded(item.alias || (item.column_names?.at(-1) ?? ''));
      return [{ name, origins: this.#of(item, scope), isTyped: this.#isTyped(item, scope), value: item }];
    }
    const table = folded(item.relation_name ?? '');
    const excluded = item.exclude_list?.map(folded) ?? [];
    const replacements = (item.replace_list ?? []) as readonly { key: string; value: Expression }[];
    const fields = scope.fields
      .filter(({ source, isMerged }) => (table ? source === table : !isMerged))
      .filter(({ name }) => name === undefined || !excluded.includes(name))
      .map((field) => {
        const { name, origins, isTyped } = field;
        const replacement = replacements.find(({ key }) => folded(key) === name);
        if (replacement) return { name, origins: this.#of(replacement.value, scope) };
        return { name, origins, isTyped, value: referenceTo(field, scope.fields, table) };
      });
    const isPlain = !item.columns && !item.rename_list?.length && !item.qualified_exclude_list?.length;
    if (isPlain && fields.length > 0) return fields;
    return [{ name: undefined, origins: fields.length > 0 ? originsIn(fields) : lookUp(scope, [table]) }];
  }

  #ofSet(query: Query, outer: Scope | undefined): readonly Field[] {
    const recursive = query as Partial<{
      cte_name: string;
      aliases: string[];
      left: Query;
      right: Query;
      union_all: boolean;
    }>;
    const [first, ...others] = (query.children ?? [recursive.left, recursive.right]) as [Query, ...Query[]];
    let fields = this.ofQuery(first, outer);
    if (recursive.cte_name) this.#fields.set(recursive.cte_name, renamed(fields, recursive.aliases));
    for (const other of others.map((each) => this.ofQuery(each, outer))) {
      const merged = ({ name, origins }: Field, at: number): Field => ({
        name,
        origins: [...origins, ...(name === undefined ? originsIn(other) : originsAt(other, at))],
      });
      fields =
        query.setop_type === 'UNION_BY_NAME'
          ? [{ name: undefined, origins: originsIn([...fields, ...other]) }]
          : fields.map(merged);
    }
    const keepsAll = recursive.union_all ?? (query.setop_all && query.setop_type?.startsWith('UNION'));
    if (!keepsAll) checkUse(originsIn(fields), 'equality');
    return fields;
  }

  #ofFrom(from: From, outer: Scope | undefined): readonly Field[] {
    if (from.type === 'EMPTY') return [];
    const fields = renamed(this.#ofSource(from, outer), from.column_name_alias);
    return from.alias ? fields.map((field) => ({ ...field, source: folded(from.alias ?? '') })) : fields;
  }

  #ofSource(from: From, outer: Scope | undefined): readonly Field[] {
    if (isTable(from)) return this.#fields.get(from.table_name) ?? [];
    if (isJoin(from)) return this.#ofJoin(from, outer);
    if (from.subquery) return this.ofQuery(from.subquery.node, outer);
    const { source, ...rest } = from as From & { readonly source?: From };
    const fields = source ? this.#ofFrom(source, outer) : [];
    // PIVOT groups by the columns that it does not name.
    checkUse(originsIn(fields), 'group');
    return [
      { name: undefined, origins: [...originsIn(fields), ...this.#ofAll(Object.values(rest), { fields, outer })] },
    ];
  }

  #ofJoin(join: Join, outer: Scope | undefined): readonly Field[] {
    const left = this.#ofFrom(join.left, outer);
    const right = this.#ofFrom(join.right, { fields: left, outer });
    const scope = { fields: [...left, ...right], outer };
    const common = left.flatMap(({ name = '' }) => (right.some((field) => field.name === name) ? name : []));
    const used = join.ref_type === 'NATURAL' ? common : join.using_columns.map(folded);
    for (const fields of used.map((name) => fieldsAt(scope, [name]))) {
      checkUse(originsIn(fields), join.ref_type === 'ASOF' ? 'order' : 'equality');
      if (fields.some(({ isTyped }) => isTyped)) checkUnclear(originsIn(fields));
    }
    this.#ofAll(join.condition, scope);
    if (/^(SEMI|ANTI)$/.test(join.join_type)) return left;
    return [...left, ...right.map((field) => (used.includes(field.name ?? '') ? { ...field, isMerged: true } : field))];
  }

  /** Returns the origins of the outermost expressions in any part of the tree. */
  #ofAll(tree: unknown, scope: Scope | undefined): Origins {
    const isExpression = (node: Node): boolean => node.class !== undefined;
    return nodesIn(tree, (node) => !isExpression(node))
      .filter(isExpression)
      .flatMap((node) => this.#of(node, scope));
  }

  #of(node: Expression & Parts, scope: Scope | undefined): Origins {
    if (node.column_names) return lookUp(scope, node.column_names);
    if (node.class === 'STAR' || node.class === 'POSITIONAL_REFERENCE') return unsure(originsIn(scope?.fields ?? []));
    if (node.class === 'FUNCTION' || node.class === 'WINDOW') return this.#ofCall(node, scope);
    if (node.subquery) {
      const fields = this.ofQuery(node.subquery.node, scope);
      const results = originsIn(fields);
      const isTyped = node.subquery_type !== 'SCALAR' || fields.some((field) => field.isTyped);
      if (isTyped) this.#typedSubqueries.add(node);
      if (node.subquery_type === 'ANY') {
        const origins = [...results, ...this.#ofAll(node.child, scope)];
        this.#compare(node, origins);
        if (fields.some((field) => field.isTyped) || this.#isTyped(node.child, scope)) checkUnclear(origins);
      }
      return node.subquery_type === 'SCALAR' ? results : [];
    }
    if (node.case_checks) {
      this.#ofAll(
        node.case_checks.map((each) => each.when_expr),
        scope,
      );
      return this.#ofAll([node.case_checks.map((each) => each.then_expr), node.else_expr], scope);
    }
    const origins = this.#ofAll(Object.values(node), scope);
    if (node.class === 'CAST') {
      checkUse(origins, 'cast');
      return isTextType(node) ? inherited(origins) : [];
    }
    if (node.type?.startsWith('COMPARE_')) {
      this.#compare(node, origins);
      if (operandsOf(node).some((each) => this.#isTyped(each, scope))) checkUnclear(origins);
    }
    if (node.class === 'COLLATE') return collated;
    return /^(COMPARE_|CONJUNCTION_|OPERATOR_(IS_|NOT$)|GROUPING)/.test(node.type ?? '') ? [] : origins;
  }

  #compare(node: Expression, origins: Origins): void {
    const operands = operandsOf(node);
    if (operands.some((each) => each.class === 'COLLATE')) return;
    if (nodesIn(node).some((each) => [this.#valueOf(each)].flat().some((value) => String(value).endsWith(' '))))
      checkUse(origins, 'spaces');
    checkSought(origins, this.#textsOf(node));
    if (!/THAN|BETWEEN/.test(node.comparison_type ?? node.type ?? '')) return checkUse(origins, 'equality');
    if (!node.subquery && commonLanguage(origins)) {
      for (const value of operands) this.terms.set(value, { value, origins });
      return;
    }
    // DuckDB compares an enum with a text as text.
    const enums = origins.filter(({ kind }) => kind === 'enum');
    const typed = enums.length + operands.filter((each) => folded(each.type_expr?.type_name ?? '') === 'enum').length;
    checkUse(origins, typed >= Math.max(2, operands.length) ? 'order' : 'range');
  }

  #ofCall(node: Expression, scope: Scope | undefined): Origins {
    const name = folded(node.function_name ?? '');
    const {
      arguments: given = [],
      partitions,
      orders,
      order_bys: order,
      arg_orders: inner,
      ...rest
    } = node as Expression & { arg_orders?: Expression['orders'] };
    // In `x.f()`, x is the first argument.
    const receiver = node.qualified_name?.path.slice(0, -1) ?? [];
    const each = given.map(({ expression }) => this.#of(expression, scope));
    const all = [...(receiver.length > 0 ? lookUp(scope, receiver) : []), ...each.flat()];
    // With DISTINCT or WITHIN GROUP, a term is also an argument.
    const isArgument = node.class === 'FUNCTION' && (node.distinct || sorts.test(name));
    for (const { expression } of [...(orders ?? []), ...(order?.orders ?? []), ...(inner ?? [])])
      this.#sort(expression, this.#of(expression, scope), isArgument ? undefined : expression);
    checkUse([...this.#ofAll(partitions, scope), ...(node.distinct ? all : [])], 'group');
    this.#ofAll(Object.values(rest), scope);
    if (name === 'count') return [];
    if (carries.test(name)) return all;
    const [first, second] = given.map(({ expression }) => expression);
    if (picksByOrder.test(name) && second && receiver.length === 0) {
      this.#sort(second, each[1] ?? [], second);
      return each[0] ?? [];
    }
    if (/^(min|max)$/.test(name) && first && !second && receiver.length === 0 && commonLanguage(all)) {
      this.extremes.set(node, { value: first, origins: all });
      return all;
    }
    const use = this.#useOf(name, second);
    checkUse(all, use);
    if (use === 'equality' && given.some(({ expression }) => this.#isTyped(expression, scope))) checkUnclear(all);
    if (use === 'equality') {
      // The second argument of `contains` is a part of a text, unless the first is a list.
      const sought = name === 'contains' ? given.slice(0, 1) : given;
      checkSought(
        all,
        sought.flatMap(({ expression }) => this.#textsOf(expression)),
      );
    }
    if (measures.test(name)) return [];
    if (use === 'order' || use === 'equality' || name === 'json_extract') return all;
    return [...inherited(all), ...(cuts.test(name) ? [] : unclearAmong(all))];
  }

  /** Whether it is plain to see that the value is no text. */
  #isTyped(node: Expression | null | undefined, scope: Scope | undefined): boolean {
    if (!node) return false;
    if (node.column_names) return fieldsAt(scope, node.column_names).some(({ isTyped }) => isTyped);
    if (node.class === 'CAST') return !isTextType(node);
    if (node.subquery) return this.#typedSubqueries.has(node);
    const choices = choicesOf(node);
    if (choices.length > 0) return choices.some((each) => this.#isTyped(each, scope));
    if (node.literal) return !/STRING|NULL/.test(node.literal.kind);
    const values = [this.#valueOf(node) ?? ''].flat();
    const name = folded(node.function_name ?? '');
    const isFigure = computes.test(name) || measures.test(name) || name.startsWith('count');
    return isFigure || values.some((value) => typeof (value ?? '') !== 'string');
  }

  /** The constant texts that a value may be, or that a comparison has. */
  #textsOf(node: Expression): string[] {
    const selected = node.subquery && isSelect(node.subquery.node) ? node.subquery.node.select_list : [];
    const operands = node.type?.startsWith('COMPARE_') || node.subquery ? operandsOf(node) : [];
    const own = node.literal && node.literal.kind !== 'STRING' ? [] : [this.#valueOf(node)].flat();
    return [
      ...own.filter((value) => typeof value === 'string'),
      ...[...selected, ...operands, ...choicesOf(node)].flatMap((each) => this.#textsOf(each)),
    ];
  }

  #useOf(name: string, second: Expression | undefined): Use {
    if (sorts.test(name) || picksByOrder.test(name)) return 'order';
    if (computes.test(name)) return 'number';
    if (compares.test(name)) return 'equality';
    if (copiesText.test(name)) return 'text';
    // Such a pattern does not see the padding of char(n).
    const isPrefix = name.endsWith('~~') && second && /^[^ _]*%$/.test(String(this.#valueOf(second)));
    return matches.test(name) && !isPrefix ? 'pattern' : 'function';
  }

  #valueOf({ literal, identifier }: Expression): unknown {
    return literal?.text ?? this.#values[Number(identifier) - 1];
  }
}
