// Prints terms as the SQL of one database. `exact` gives DuckDB's value or declines. `loose` gives a filter that passes
// at least DuckDB's rows, so it can leave out what it does not know. Any caller can send terms: so names come from the
// database's own catalog or from a list, and values are bound.
import { identifier, sql, type Sql } from '../statement.ts';
import { Declined, need, reasonOf } from './declined.ts';
import type { ForeignColumn } from './foreign-column.ts';
import { orderings, type TermList } from './term-lists.ts';
import { type AmongTerm, type CallTerm, type ColumnTerm, type Joined, kindOf, type Term } from './terms.ts';

const aliasOf = ({ source }: Pick<ColumnTerm, 'source'>): Sql => identifier(`t${source}`);

export const allOf = (conditions: readonly Sql[]): Sql => sql.join([sql`1 = 1`, ...conditions], ' AND ');
export const anyOf = (conditions: readonly Sql[]): Sql => sql`(${sql.join(conditions, ' OR ')})`;

interface PrintedColumn {
  readonly term: ColumnTerm;
  readonly column: ForeignColumn;
  readonly name: Sql;
}

/** Prints the terms of one query. */
export class TermPrinter {
  /** Conditions for the rows whose exact values may differ from DuckDB's after all. */
  readonly unusual: Sql[] = [];
  /** Why `loose` has left something out. */
  readonly reasons: string[] = [];
  /** The columns that were printed, by their names in SQL. */
  readonly columns: Map<string, PrintedColumn> = new Map();
  /** Those of the conditions of joins and subqueries, whose rows the result may not show. */
  readonly innerColumns: Map<string, PrintedColumn> = new Map();
  readonly #list: TermList;
  readonly #tables: ReadonlyMap<string, readonly ForeignColumn[]>;
  readonly #mayFail: boolean;

  constructor(list: TermList, tables: ReadonlyMap<string, readonly ForeignColumn[]>, { mayFail = false } = {}) {
    this.#list = list;
    this.#tables = tables;
    this.#mayFail = mayFail;
  }

  /** With another type, the whole table may compare in another way. @throws Declined */
  column(term: ColumnTerm): PrintedColumn {
    const own = this.#tables.get(term.table)?.find(({ name }) => name === term.name);
    const column = own?.as?.(term.type) ?? own;
    need(column?.type === term.type, `"${term.name}" has another type on this shard`);
    const found = { term, column, name: sql`${aliasOf(term)}.${identifier(column.name)}` };
    this.columns.set(found.name.texts.join(), found);
    return found;
  }

  /** @throws Declined */
  from(from: Joined): Sql {
    if ('table' in from) {
      need(this.#tables.has(from.table), `"${from.table}" is not in the database`);
      return sql`${identifier(from.table)} AS ${aliasOf(from)}`;
    }
    const right = 'table' in from.right ? this.from(from.right) : sql`(${this.from(from.right)})`;
    const on = this.#certain(from.on);
    return sql`${this.from(from.left)} ${sql.raw(from.isOuter ? 'LEFT JOIN' : 'JOIN')} ${right} ON ${on}`;
  }

  /** @throws Declined */
  exact(term: Term): Sql {
    if (term.is === 'unknown') throw new Declined(term.reason);
    if (term.is === 'value') return term.text === null ? this.#null(term) : this.#list.bound(term.text, kindOf(term));
    if (term.is === 'call') return this.#call(term);
    if (term.is === 'among') return this.#among(term, this.#certain(term.filters));
    const { column, name } = this.column(term);
    const operand = column.operand?.(name);
    need(operand, `the database may compare "${term.name}" in another way`);
    if (operand.unusual) this.unusual.push(sql`(${operand.unusual})`);
    return sql`(${operand.value})`;
  }

  /** As `exact`, for a value whose order counts. @throws Declined */
  sorted(term: Term): Sql {
    const value = this.exact(term);
    return kindOf(term) === 'text' ? sql`(${value} COLLATE ${this.#list.binary})` : value;
  }

  /** Returns conditions that all hold for each row that DuckDB would keep. */
  loose(term: Term): Sql[] {
    if (term.is === 'unknown') return term.implied ? this.loose(term.implied) : [];
    if (term.is === 'call' && term.name === 'AND') return term.operands.flatMap((each) => this.loose(each));
    if (term.is === 'call' && term.name === 'OR') {
      const options = term.operands.map((each) => this.loose(each));
      return options.every(({ length }) => length > 0) ? [anyOf(options.map((each) => sql`(${allOf(each)})`))] : [];
    }
    const found: Sql[] = [];
    try {
      found.push(...this.near(term));
      const own = new TermPrinter(this.#list, this.#tables);
      const filters = term.is === 'among' ? term.filters.flatMap((each) => this.loose(each)) : undefined;
      if (filters?.length === 0) return found;
      const test = filters ? own.#among(term as AmongTerm, allOf(filters)) : own.exact(term);
      found.push(own.unusual.length > 0 ? anyOf([test, ...own.unusual]) : test);
    } catch (error) {
      this.reasons.push(reasonOf(error));
    }
    return found;
  }

  /** A looser form of a comparison with constants, which an index can serve. @throws Declined */
  near(term: Term): Sql[] {
    if (term.is !== 'call') return [];
    const [first, ...others] = term.operands;
    const tested = first?.is === 'call' && first.name === 'text' ? first.operands[0] : first;
    const texts = others.flatMap((each) => (each.is === 'value' ? (each.text ?? []) : []));
    if (tested?.is !== 'column' || texts.length === 0 || texts.length < others.length) return [];
    const { column, name } = this.column(tested);
    const condition = column.near?.(name, term.name, texts);
    return condition ? [condition] : [];
  }

  /** PostgreSQL would take a bare NULL for a text wherever nothing else has a type. */
  #null(term: Term): Sql {
    const sample = { boolean: 'true', text: '', integer: '0', decimal: '0', double: '0' }[kindOf(term) as 'text'];
    return sample === undefined ? sql`NULL` : sql`(CASE WHEN 1 = 0 THEN ${this.#list.bound(sample, kindOf(term))} END)`;
  }

  #call(term: CallTerm): Sql {
    const [first] = term.operands;
    if (term.name === 'IS NULL' && first?.is === 'column') {
      const { column, name } = this.column(first);
      // In PostgreSQL, a row type whose fields are null is null too.
      return sql`((${column.operand ? name : column.selected(name)}) IS NULL)`;
    }
    const entry = Object.hasOwn(this.#list.calls, term.name) ? this.#list.calls[term.name] : undefined;
    need(entry, `the database has no ${term.name}() that is known to agree`);
    const operands = term.operands.map((each) =>
      orderings.includes(term.name) ? this.sorted(each) : this.exact(each),
    );
    const unless = (condition: Sql): unknown => this.unusual.push(sql`(${condition})`);
    return sql`(${entry(operands as [Sql, Sql], { term, mayFail: this.#mayFail, unless })})`;
  }

  #among({ sought, key }: AmongTerm, where: Sql): Sql {
    return sql`${this.#certain([sought])} IN (SELECT ${this.#certain([key])} FROM ${this.from(key)} WHERE ${where})`;
  }

  /** Terms that must be exact for all rows, since no later check sees those that they drop. */
  #certain(terms: readonly Term[]): Sql {
    const own = new TermPrinter(this.#list, this.#tables);
    const printed = terms.map((each) => own.exact(each));
    need(own.unusual.length === 0, 'a join or subquery depends on values that the database may read in another way');
    for (const [key, column] of [...own.columns, ...own.innerColumns]) this.innerColumns.set(key, column);
    return printed.length > 0 ? sql.join(printed, ' AND ') : allOf([]);
  }
}
