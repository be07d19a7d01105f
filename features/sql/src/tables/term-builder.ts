// Translates DuckDB's expressions into terms. It follows DuckDB's rules for types, and has DuckDB compute the
// constants, so that a database only ever meets operands of one kind. What it does not know, it declines.
import { messageOf } from '@muster/base';
import { maxDigits } from './decimal-places.ts';
import { Declined, need, reasonOf } from './declined.ts';
import type { Session, Settings } from './engine.ts';
import { type Column, resolve, type Scope, type Source, typedOf } from './name-resolver.ts';
import { gathered } from './splits.ts';
import { isGrouped, type Knowledge } from './spread.ts';
import type { ColumnTerm, Digits, Kind, Term } from './terms.ts';
import { call, digitsOf, isTime, kindOf, maxOperands, value } from './terms.ts';
import type { Expression, Select } from './tree.ts';
import * as tree from './tree.ts';

export interface Translating extends Knowledge {
  readonly session: Session;
  readonly settings: Settings;
  /** The tables that are in a shard's SQLite or PostgreSQL. */
  readonly foreign: readonly string[];
}

const operators = new Map<string | undefined, string>([
  ['COMPARE_EQUAL', '='],
  ['COMPARE_NOTEQUAL', '<>'],
  ['COMPARE_LESSTHAN', '<'],
  ['COMPARE_LESSTHANOREQUALTO', '<='],
  ['COMPARE_GREATERTHAN', '>'],
  ['COMPARE_GREATERTHANOREQUALTO', '>='],
  ['COMPARE_DISTINCT_FROM', 'IS DISTINCT FROM'],
  ['COMPARE_NOT_DISTINCT_FROM', 'IS NOT DISTINCT FROM'],
]);

const instant = 'TIMESTAMP WITH TIME ZONE';

/** Kinds that DuckDB casts to each other, the widest last. */
const families: readonly (readonly Kind[])[] = [
  ['integer', 'decimal', 'double'],
  ['date', 'timestamp', 'instant'],
  ['label', 'text'],
  ['boolean'],
  ['uuid'],
];

/** The types of operands that take that of the others: a text that is written out or bound, and null. */
const untyped = /^(literal|"NULL")$/;

/** SQLite refuses expressions that are nested more than 1,000 deep, and each OR counts. */
const maxCalls = 200;

/** Builds the terms of one query of a database. */
export class TermBuilder {
  readonly #context: Translating;
  /** Those of the statement, and then the items of its arrays. */
  readonly #values: unknown[];
  readonly #sources: Source[] = [];
  #calls = 0;

  constructor(context: Translating) {
    this.#context = context;
    this.#values = [...context.values];
  }

  /** @throws Declined */
  source(source: Source | undefined): Pick<ColumnTerm, 'table' | 'source'> {
    const table = source?.table?.name;
    need(source && table && this.#context.foreign.includes(table), 'it reads more than plain tables of the database');
    if (!this.#sources.includes(source)) this.#sources.push(source);
    return { table, source: this.#sources.indexOf(source) };
  }

  /** @throws Declined */
  column(column: Column | undefined): ColumnTerm {
    const typed = typedOf(column);
    need(typed, 'a name is no column of a table');
    return { is: 'column', type: typed.type, name: typed.name, ...this.source(column?.source) };
  }

  /** A part of WHERE or ON. Those of its parts that no database can compute are unknown. */
  async filter(node: Expression, scope: Scope): Promise<Term> {
    const [sought, query] = subqueryIn(node, this.#context) ?? [];
    const inner = query && this.#context.names.inSelect(query);
    const key = inner && resolve(inner, query.select_list[0] as Expression);
    if (!sought || !key || !tree.isTable(query.from_table)) return this.#condition(node, scope);
    return this.among(resolve(scope, sought), key, () =>
      inTurn(tree.conjunctsOf(query.where_clause), (each) => this.#condition(each, inner)),
    );
  }

  async among(sought: Column | undefined, key: Column, filters: () => Promise<Term[]>): Promise<Term> {
    try {
      const pair = { sought: this.column(sought), key: this.column(key) };
      need(areKeys(pair.sought, pair.key), `it looks for ${pair.sought.type} among ${pair.key.type}`);
      return { is: 'among', type: 'BOOLEAN', ...pair, filters: await filters() };
    } catch (error) {
      return { is: 'unknown', type: 'BOOLEAN', reason: reasonOf(error) };
    }
  }

  async #condition(node: Expression, scope: Scope): Promise<Term> {
    const { class: kind, type = '', children = [] } = node;
    if (kind === 'CONJUNCTION' && (this.#calls += children.length) <= maxCalls)
      return call(type.replace('CONJUNCTION_', ''), await inTurn(children, (each) => this.#condition(each, scope)));
    try {
      return await this.term(node, scope, 'boolean');
    } catch (error) {
      const implied = await this.#around(node, scope).catch((other: unknown) => void reasonOf(other));
      return { is: 'unknown', type: 'BOOLEAN', reason: reasonOf(error), implied };
    }
  }

  /** @throws Declined */
  async term(node: Expression, scope: Scope, kind?: Kind): Promise<Term> {
    const term = await this.#term(node, scope);
    need(kind === undefined || kindOf(term) === kind, `it uses ${term.type} as ${kind}`);
    return term;
  }

  async #term(node: Expression, scope: Scope): Promise<Term> {
    if (this.#isConstant(node)) return (await this.#alike([node], scope))[0] as Term;
    if (tree.isColumn(node)) return this.column(resolve(scope, node));
    need((this.#calls += 1) <= maxCalls, `it has more than ${maxCalls} operators`);
    const { type = '', left, right, input, lower, upper, children = [] } = node;
    const operator = operators.get(type);
    if (operator && left && right)
      return call(operator, await this.#compared([left, right], scope, /^[<>]=?$/.test(operator)));
    if (input && lower && upper) {
      const [tested, least, most] = (await this.#compared([input, lower, upper], scope, true)) as [Term, Term, Term];
      return call('AND', [call('>=', [tested, least]), call('<=', [tested, most])]);
    }
    const list = type === 'COMPARE_IN' ? children : this.#listIn(node);
    if (list) {
      need(list.length <= maxOperands + 1, `IN has more than ${maxOperands} values`);
      return call('IN', await this.#compared(list, scope, false));
    }
    if (/^(CONJUNCTION_(AND|OR)|OPERATOR_NOT)$/.test(type))
      return call(type.replace(/.*_/, ''), await inTurn(children, (each) => this.term(each, scope, 'boolean')));
    if (/^OPERATOR_IS_(NOT_)?NULL$/.test(type)) {
      const test = call('IS NULL', await inTurn(children, (each) => this.#term(each, scope)));
      return type.includes('NOT') ? call('NOT', [test]) : test;
    }
    if (type === 'OPERATOR_COALESCE') return choice('coalesce', [], await this.#alike(children, scope));
    if (node.class === 'CASE') return this.#case(node, scope);
    if (node.class === 'CAST') return this.#cast(await this.#term(node.child as Expression, scope), node);
    need(node.class === 'FUNCTION', `it has a ${tree.folded(node.class ?? '')} expression`);
    return this.#function(node, scope);
  }

  async #case({ case_checks: checks = [], else_expr: otherwise }: Expression, scope: Scope): Promise<Term> {
    const tests = await inTurn(checks, (each) => this.term(each.when_expr, scope, 'boolean'));
    const results = [...checks.map((each) => each.then_expr), otherwise as Expression];
    return choice('CASE', tests, await this.#alike(results, scope));
  }

  #cast(term: Term, { type_expr: target }: Expression): Term {
    const name = tree.folded(target?.type_name ?? '');
    if (name === 'boolean' && kindOf(term) === 'boolean') return term;
    if (/^(varchar|text)$/.test(name) && /label|text/.test(kindOf(term))) return call('text', [term], 'VARCHAR');
    need(name === 'date', `it casts ${term.type} to ${name}`);
    return call('date', [this.#local(term)], 'DATE');
  }

  async #function(node: Expression, scope: Scope): Promise<Term> {
    const name = tree.folded(node.function_name ?? '');
    const given = tree.argumentsOf(node);
    const [first, second] = given as [Expression, Expression?];
    const unknown = `${name}() is not known to agree with the database`;
    need(this.#context.functions.isPortable(node) && node.arguments?.every((each) => !each.name), unknown);
    if (/^(lower|upper)$/.test(name)) return call(name, [await this.term(first, scope, 'text')], 'VARCHAR');
    if (/^[-+*]$/.test(name) && second) return arithmetic(name, await this.#alike(given, scope));
    if (/^(!?~~\*?|starts_with|prefix|\^@)$/.test(name) && second) {
      const text = await this.term(first, scope, 'text');
      const pattern = await this.#text(second, scope);
      if (!name.includes('~')) need(!/[%_]/.test(pattern), 'a prefix has % or _');
      if (name.endsWith('*')) need(/^\p{ASCII}*$/u.test(pattern), 'a pattern of ILIKE has more than ASCII');
      const test = name.endsWith('*')
        ? call('LIKE', [call('lower', [text], 'VARCHAR'), value(pattern.toLowerCase())])
        : call('LIKE', [text, value(name.includes('~') ? pattern : `${pattern}%`)]);
      return name.startsWith('!') ? call('NOT', [test]) : test;
    }
    need(/^(date_?(trunc|part)|year|month|day|hour)$/.test(name), unknown);
    const unit = second ? tree.folded(await this.#text(first, scope)) : name;
    const time = await this.#term(second ?? first, scope);
    need(/^(year|month|day|hour)$/.test(unit), unknown);
    if (!name.endsWith('trunc')) return call(`${unit} of`, [this.#local(time)], 'BIGINT');
    // For that, DuckDB gives other answers in comparisons.
    need(unit !== 'hour' || kindOf(time) !== 'date', unknown);
    const start = call(`start of ${unit}`, [this.#local(time)], 'TIMESTAMP');
    return time.type === instant ? call('UTC', [start], instant) : start;
  }

  async #text(node: Expression, scope: Scope): Promise<string> {
    const term = await this.term(node, scope, 'text');
    need(term.is === 'value' && term.text !== null, 'a pattern or unit is no constant');
    return term.text;
  }

  /** The time on the clock. The two engines have their own tables of zones, which may be of different years. */
  #local(term: Term): Term {
    const { TimeZone: zone = '' } = this.#context.settings;
    need(isTime(term), `it uses ${term.type} as a time`);
    if (term.type !== instant) return term;
    need(/^(Etc\/)?(UTC|GMT)$/.test(zone), `the database may have other rules for the zone ${zone}`);
    return call('UTC', [term], 'TIMESTAMP');
  }

  /** A comparison of a time or its date with constants, whose bounds are moved outwards by more than any zone can. */
  async #around({ type, left, right, input, lower, upper }: Expression, scope: Scope): Promise<Term> {
    const operator = input ? '=' : operators.get(type);
    const tested = input ?? left;
    need(tested && operator && /^([<>]=?|=)$/.test(operator), 'it is no comparison');
    const isDate = tree.folded(tested.type_expr?.type_name ?? '') === 'date';
    const column = this.column(resolve(scope, isDate ? (tested.child as Expression) : tested));
    const bounds = [lower ?? right, upper ?? right] as Expression[];
    need(isTime(column) && bounds.every((each) => this.#isConstant(each)), 'it compares no time with constants');
    const [least = null, most = null] = await this.#compute(
      bounds,
      (name, at) => `${name}::TIMESTAMP + INTERVAL (${at === 0 ? -3 : 3}) DAY`,
    );
    const boundType = column.type === instant ? instant : 'TIMESTAMP';
    return call('AND', [
      ...(operator.startsWith('<') ? [] : [call('>=', [column, value(least, boundType)])]),
      ...(operator.startsWith('>') ? [] : [call('<=', [column, value(most, boundType)])]),
    ]);
  }

  /** Of `x IN $1` or `x = ANY($1)`, which DuckDB parses as a call and as a subquery: x, and then the items. */
  #listIn(node: Expression): Expression[] | undefined {
    const given = (called: Expression | undefined, name: string): Expression[] =>
      called?.function_name === name ? tree.argumentsOf(called) : [];
    const [tested, query] = subqueryIn(node, this.#context) ?? [];
    const [sought, list] =
      query?.from_table.type === 'EMPTY' && !query.where_clause
        ? [tested, ...given(query.select_list[0], 'unnest')]
        : given(node, 'contains').toReversed();
    const items = this.#values[Number(list?.identifier) - 1];
    if (!sought || !Array.isArray(items)) return undefined;
    // For those, the two forms differ from IN.
    need(items.length > 0 && !items.includes(null), 'an array is empty or has a null');
    const parameters = items.slice(0, maxOperands + 1).map((item) => String(this.#values.push(item)));
    return [sought, ...parameters.map((identifier) => ({ class: 'PARAMETER', type: 'VALUE_PARAMETER', identifier }))];
  }

  async #compared(nodes: readonly Expression[], scope: Scope, isOrdered: boolean): Promise<Term[]> {
    const terms = await this.#alike(nodes, scope, true);
    need(!isOrdered || !terms.some((term) => kindOf(term) === 'label'), 'DuckDB may compare an enum as text');
    return terms.map((term) => (kindOf(term) === 'label' ? call('text', [term], 'VARCHAR') : term));
  }

  /** Gives operands the type in which DuckDB lets them meet. */
  async #alike(nodes: readonly Expression[], scope: Scope, areCompared = false): Promise<Term[]> {
    const constants = nodes.filter((node) => this.#isConstant(node));
    const terms = await inTurn(
      nodes.filter((node) => !constants.includes(node)),
      (node) => this.#term(node, scope),
    );
    const [only] = areCompared && terms.length === 1 ? terms : [];
    const types = (await this.#typesOf(constants)).map((own, at) =>
      only && spellsNumberOf(only, tree.valueOf(constants[at] as Expression, this.#values)) ? only.type : own,
    );
    need(!types.some((each) => each.startsWith('ENUM')), 'a constant is an enum');
    const type = commonType([...terms.map((term) => term.type), ...types]);
    // A column of local times keeps its index if the instants are converted instead.
    const isLocal = type === instant && terms.some((term) => term.type !== instant);
    need(!isLocal || (areCompared && terms.length === 1), 'it mixes times with and without a zone');
    const texts = await this.#textsOf(constants, type, isLocal);
    // The places of a product are those of its factors together.
    const typeOf = (own = type): string => (kindOf({ type }) === 'decimal' && !untyped.test(own) ? own : type);
    const values = texts.map((text, at) => value(text, isLocal ? 'TIMESTAMP' : typeOf(types[at])));
    return nodes.map(
      (node) => (constants.includes(node) ? values.shift() : widened(terms.shift() as Term, type)) as Term,
    );
  }

  #isConstant(node: Expression): boolean {
    const { functions } = this.#context;
    const varies = (each: Expression): boolean =>
      /COLUMN_REF|SUBQUERY|WINDOW|STAR|COLLATE/.test(each.class ?? '') ||
      functions.isAggregate(each) ||
      !functions.isPortable(each);
    return !tree.nodesIn(node).some(varies);
  }

  async #typesOf(nodes: readonly Expression[]): Promise<string[]> {
    const plain = nodes.map((node) => tree.valueOf(node, this.#values));
    const asked = nodes.filter((_, at) => plain[at] === undefined);
    const found = await this.#compute(asked, (name) => `typeof(${name})`);
    return plain.map((each) =>
      each === undefined ? String(found.shift()) : typeof each === 'string' ? 'literal' : 'BIGINT',
    );
  }

  async #textsOf(nodes: readonly Expression[], type: string, isLocal: boolean): Promise<(string | null)[]> {
    const plain = nodes.map((node) => tree.valueOf(node, this.#values));
    if (plain.every((each) => typeof each === { BIGINT: 'bigint', VARCHAR: 'string' }[type])) return plain.map(String);
    if (/integer|decimal/.test(kindOf({ type }))) return this.#compute(nodes, (name) => name);
    if (type !== instant) return this.#compute(nodes, (name) => `${name}::${type}`);
    need(this.#context.settings['Calendar'] === 'gregorian', 'DuckDB has another calendar');
    const inUtc = (time: string): string => `timezone('UTC', ${time})`;
    if (!isLocal) return this.#compute(nodes, (name) => inUtc(`${name}::TIMESTAMPTZ`));
    const offset = (time: string): string => `epoch(${inUtc(time)} - (${time})::TIMESTAMP)`;
    // Near a change of the clocks, local times are not in the order of their instants.
    return this.#compute(nodes, (name) => {
      const [before, after] = ['-', '+'].map((sign) => offset(`${name}::TIMESTAMPTZ ${sign} INTERVAL 26 HOUR`));
      return `if(${before} <> ${after}, error('the clocks change near this time'), ${name}::TIMESTAMPTZ::TIMESTAMP)`;
    });
  }

  /** Has DuckDB compute constants. `wrap` gets the name of each, and returns SQL for what is wanted of it. */
  async #compute(nodes: readonly Expression[], wrap: (name: string, at: number) => string): Promise<(string | null)[]> {
    if (nodes.length === 0) return [];
    const { session } = this.#context;
    const list = nodes.map((node, at) => ({ ...node, alias: gathered(at) }));
    const wanted = nodes.map((_, at) => `(${wrap(gathered(at), at)})::VARCHAR`);
    try {
      const { text, values } = await session.print(tree.select(list, { type: 'EMPTY' }), this.#values);
      const rows = await (await session.run(`SELECT ${wanted.join(', ')} FROM (${text})`, values)).getRows();
      if (rows.length === 1) return rows[0] as (string | null)[];
    } catch (error) {
      throw new Declined(`a constant cannot be computed: ${messageOf(error).split('\n')[0]}`);
    }
    throw new Declined('a constant has several values');
  }
}

/** Of `x IN (SELECT y FROM … WHERE …)`, where the subquery has no other clause: x, and the subquery. */
export function subqueryIn(node: Expression, { functions }: Knowledge): [Expression, Select] | undefined {
  const query = node.subquery_type === 'ANY' && node.comparison_type === 'COMPARE_EQUAL' && node.subquery?.node;
  if (!query || !node.child || !tree.isSelect(query) || query.select_list.length !== 1) return undefined;
  return query.modifiers.length > 0 || query.qualify || isGrouped(query, functions) ? undefined : [node.child, query];
}

/** Whether values of these two types are equal if and only if their texts are. */
export const areKeys = (a: { readonly type: string }, b: { readonly type: string }): boolean =>
  kindOf(a) === kindOf(b) && /integer|text|uuid|date/.test(kindOf(a));

/** One session runs one query at a time, and the numbers of sources must not depend on which is faster. */
export async function inTurn<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results = [];
  for (const item of items) results.push(await map(item));
  return results;
}

function commonType(all: readonly string[]): string {
  const types = [...new Set(all.filter((type) => !untyped.test(type)))].map((type) => ({ type }));
  if (types.length === 0) return 'VARCHAR';
  const kinds = types.map(kindOf);
  const family = families.find((each) => kinds.every((kind) => each.includes(kind)));
  const unknown = `it is not known to agree with the database for ${types.map(({ type }) => type).join(' and ')}`;
  need(family, unknown);
  const kind = family.findLast((each) => kinds.includes(each));
  if (kind === 'label') return 'VARCHAR';
  // DuckDB would round such a text to the type of the numbers, which only it knows exactly.
  need(!family.includes('integer') || !all.includes('literal'), 'it compares a number with a text');
  if (kind === 'integer') return 'BIGINT';
  if (kind !== 'decimal') return types[kinds.indexOf(kind as Kind)]?.type as string;
  const digits = types.map(digitsOf);
  const whole = Math.max(...digits.map((each) => each.whole));
  const places = Math.max(...digits.map((each) => each.places));
  // Beyond that, DuckDB drops places.
  need(whole + places <= maxDigits, unknown);
  return `DECIMAL(${whole + places},${places})`;
}

/** Whether a constant is a text that the term's type holds without rounding, as an id from a URL is. */
function spellsNumberOf(term: Term, constant: unknown): boolean {
  const kind = kindOf(term);
  if (typeof constant !== 'string' || (kind !== 'integer' && kind !== 'decimal')) return false;
  const [, digits, fraction = ''] = /^(0|-?[1-9]\d*)(?:\.(\d+))?$/.exec(constant) ?? [];
  const { whole, places } = digitsOf(term);
  return digits !== undefined && digits.length < whole && fraction.length <= places;
}

function widened(term: Term, type: string): Term {
  if (type !== 'DOUBLE' || term.type === type) return term;
  const { whole, places } = digitsOf(term);
  need(kindOf(term) === 'integer' || whole + places <= 15, `the database may round ${term.type} to another double`);
  return call('double', [term], type);
}

/** The type of a result that is one of these operands, which `#alike` has made. */
const widestOf = (operands: readonly Term[]): string => commonType(operands.map(({ type }) => type));

function choice(name: string, tests: readonly Term[], results: readonly Term[]): Term {
  need(!results.some((term) => kindOf(term) === 'label'), 'it chooses among enums');
  return call(name, [...tests, ...results], widestOf(results));
}

function arithmetic(name: string, operands: readonly Term[]): Term {
  const type = widestOf(operands);
  need(/integer|decimal|double/.test(kindOf({ type })), `it computes with ${type}`);
  if (kindOf({ type }) !== 'decimal') return call(name, operands, type);
  const [a, b] = operands.map(digitsOf) as [Digits, Digits];
  const places = name === '*' ? a.places + b.places : Math.max(a.places, b.places);
  const whole = name === '*' ? a.whole + b.whole : Math.max(a.whole, b.whole) + 1;
  need(places <= maxDigits, 'a product has too many places');
  return call(name, operands, `DECIMAL(${Math.min(maxDigits, whole + places)},${places})`);
}
