// Lets a shard read tables of SQLite and PostgreSQL. It copies what a fragment needs into DuckDB, which runs the
// fragment, so the dialect is always the same.
import { badOptions, messageOf } from '@muster/base';
import type { Transaction } from '../connections.ts';
import type { Connection } from '../driver.ts';
import { identifier, sql, type Sql } from '../statement.ts';
import { placesIn } from './decimal-places.ts';
import { need } from './declined.ts';
import { converterOf } from './direct-values.ts';
import type { Session } from './engine.ts';
import type { Cell, ForeignColumn } from './foreign-column.ts';
import type { Read, Typed } from './messages.ts';
import { projection } from './schema.ts';
import { gathered } from './splits.ts';
import type { Found, Tables } from './storage.ts';
import type { TermList } from './term-lists.ts';
import { allOf, anyOf, TermPrinter } from './term-printer.ts';
import {
  digitsOf,
  isTime,
  type Item,
  kindOf,
  type Lookup,
  maxLookupBytes,
  maxLookupRows,
  type Order,
  type Term,
  type Work,
} from './terms.ts';
import { folded, quoted } from './tree.ts';

export interface Dialect {
  /** Returns no column if there is no such table. */
  columnsOf(connection: Connection, table: string): Promise<ForeignColumn[]>;
  /** The distinct texts in the column `cell` of a query over the table. */
  sampleOf(connection: Connection, table: string, query: Sql): Promise<readonly string[]>;
  readonly terms: TermList;
}

/** SQLite binds at most 32,766 values, and nests at most 1,000 deep. */
const fits = (conditions: readonly Sql[]): boolean =>
  conditions.length <= 200 && allOf(conditions).values.length <= 10_000;
const tooLarge = 'the filters are too large';

export class ForeignTables implements Tables {
  readonly #dialect: Dialect;
  readonly #connection: Connection;
  readonly #session: Session;
  readonly #signal: AbortSignal;
  readonly #columns = new Map<string, readonly ForeignColumn[]>();
  readonly #reasons: string[] = [];
  #copies = 0;

  constructor(dialect: Dialect, { connection }: Transaction, session: Session, signal: AbortSignal) {
    this.#dialect = dialect;
    this.#connection = connection;
    this.#session = session;
    this.#signal = signal;
  }

  async describe(table: string, keyName: string | undefined): Promise<Found> {
    const all = await this.#dialect.columnsOf(this.#connection, table);
    if (all.length === 0) throw new Error(`The database has no table "${table}".`);
    this.#columns.set(table, all);
    const columns = all.map(({ name, type }) => ({ name, type }));
    const key = all.find(({ name }) => keyName !== undefined && folded(name) === folded(keyName));
    const restrictions = all.flatMap((each) => each.restrictions.map((one) => ({ ...one, column: each.name })));
    if (key === undefined) return { columns, restrictions, hasNullKey: true };
    const cells = sql`SELECT ${key.selected(identifier(key.name))} AS cell FROM ${identifier(table)} LIMIT 256`;
    const sample = await this.#dialect.sampleOf(this.#connection, table, cells);
    return { columns, restrictions, hasNullKey: key.isNullable, sample };
  }

  #columnsFor(table: string, reads: readonly Read[]): ForeignColumn[] {
    const planned = reads.flatMap((read) => read.columns);
    return (this.#columns.get(table) ?? []).map((column) => {
      const { type } = planned.find(({ name }) => folded(name) === folded(column.name)) ?? column;
      return column.as?.(type) ?? column;
    });
  }

  async provide(table: string, reads: readonly Read[]): Promise<string> {
    const all = this.#columnsFor(table, reads);
    const wanted = new Set(reads.flatMap((read) => read.columns).map(({ name }) => folded(name)));
    const columns = all.filter(({ name }) => wanted.has(folded(name)));
    const printer = new TermPrinter(this.#dialect.terms, this.#columns);
    // Within OR, PostgreSQL may run a subquery again for each row.
    const isUsable = (filter: Term): boolean => reads.length === 1 || filter.is !== 'among';
    const uses = reads.map(({ filters = [] }) => filters.filter(isUsable).flatMap((filter) => printer.loose(filter)));
    const isSmall = fits(uses.flat());
    this.#reasons.push(...(isSmall ? printer.reasons : [tooLarge]));
    const where = isSmall ? anyOf(uses.map((filters) => sql`(${allOf(filters)})`)) : allOf([]);
    const cells = columns.map((column) => ({ ...column, selected: column.selected(identifier(column.name)) }));
    const copy = await this.#copy(cells, sql`FROM ${printer.from({ table, source: 0 })} WHERE ${where}`);
    const valueOf = (column: Typed): string | undefined =>
      columns.includes(column as ForeignColumn) ? decoded(column) : undefined;
    return `${projection(all, valueOf)} FROM ${copy}`;
  }

  takeReasons(): string[] {
    return this.#reasons.splice(0);
  }

  async delegate({ from, filters, items, first }: Work): Promise<string> {
    const printer = new TermPrinter(this.#dialect.terms, this.#columns, { mayFail: true });
    const tables = printer.from(from);
    const conditions = filters.flatMap((filter) => [...printer.near(filter), printer.exact(filter)]);
    const cells = items.map((item, at) => ({ ...this.#cellOf(item, printer), name: gathered(at) }));
    const orders = first?.orders.map((order) => orderOf(order, printer, 'table' in from)) ?? [];
    need(fits([...conditions, ...printer.unusual]), tooLarge);
    // The first cell is the constant 1.
    const keys = cells.flatMap(({ group }, at) =>
      items[at]?.aggregate || first ? [] : (group ?? sql.raw(String(at + 2))),
    );
    // The first rows bring the columns of their filters along, and groups an aggregate of them.
    const misfits = [...printer.columns.values()].flatMap(({ column, name }, at) =>
      column.misfit
        ? { ...column, name: `misfit_${at}`, selected: (first ? column.selected : column.misfit)(name) }
        : [],
    );
    if (printer.unusual.length > 0) {
      const some = allOf([...filters.flatMap((filter) => printer.loose(filter)), anyOf(printer.unusual)]);
      const { rows } = await this.#connection.run(sql`SELECT 1 AS found FROM ${tables} WHERE ${some} LIMIT 1`);
      need(rows.length === 0, 'some rows have values that the database may read in another way');
    }
    const rest = sql`FROM ${tables} WHERE ${allOf(conditions)}
      ${clause(sql`GROUP BY`, keys)} ${clause(sql`ORDER BY`, orders)} ${first ? sql`LIMIT ${first.count}` : sql``}`;
    // The last stage then asks for the rows instead, which never overflow.
    const copying = this.#checkInner(printer).then(() => this.#copy([...cells, ...misfits], rest));
    const copy = await copying.catch((error: unknown) => {
      throw placesIn(error) ? error : badOptions(messageOf(error), { cause: error });
    });
    return `SELECT ${[...cells.map((cell) => `${decoded(cell)} AS ${cell.name}`), 'true'].join(', ')} FROM ${copy}`;
  }

  /** @throws if a column of a join or subquery has a value that does not fit its type */
  async #checkInner(printer: TermPrinter): Promise<void> {
    for (const { term, column, name } of printer.innerColumns.values())
      if (column.misfit)
        await this.#copy([{ ...column, selected: column.misfit(name) }], sql`FROM ${printer.from(term)}`);
  }

  async lookUp({
    from,
    columns,
    filters,
    orders,
    limit = Infinity,
  }: Lookup): Promise<{ rows: unknown[][]; bytes: number }> {
    const printer = new TermPrinter(this.#dialect.terms, this.#columns);
    const conditions = filters.flatMap((filter) => [...printer.near(filter), printer.exact(filter)]);
    const terms = orders.map((order) => orderOf(order, printer, true));
    need(printer.unusual.length === 0 && fits(conditions), 'DuckDB must check the filters');
    // The columns of filters come too, so that a value which does not fit is refused on either way.
    const tested = [...printer.columns.values()];
    const cells = [...columns.map((term) => printer.column(term)), ...tested];
    const list = cells.map(({ column, name }, at) => sql`${column.selected(name)} AS ${sql.raw(gathered(at))}`);
    const query = sql`SELECT ${sql.join(list)} FROM ${printer.from(from)} WHERE ${allOf(conditions)}
      ${clause(sql`ORDER BY`, terms)} LIMIT ${Math.min(limit, maxLookupRows + 1)}`;
    const converters = columns.map(({ type }) => converterOf(type));
    const rows: unknown[][] = [];
    let bytes = 0;
    for await (const batch of this.#connection.read(query))
      for (const row of batch) {
        const texts = cells.map(({ column: { textOf = String } }, at) =>
          row[gathered(at)] === null ? null : textOf(row[gathered(at)]),
        );
        const values = converters.map((convert, at) => (texts[at] === null ? null : convert?.(texts[at] as string)));
        bytes += texts.reduce((sum, text) => sum + (text?.length ?? 0), 0);
        need(!values.includes(undefined), 'only DuckDB can read a value');
        need(rows.push(values) <= maxLookupRows && bytes <= maxLookupBytes, 'the result is too large');
      }
    return { rows, bytes };
  }

  /** Groups are made of the texts that DuckDB gets. Where it finds two of them equal, it combines their rows. */
  #cellOf({ term, aggregate, filter, unit }: Item, printer: TermPrinter): Omit<Cell, 'name'> & { group?: Sql } {
    const { terms } = this.#dialect;
    const own = term?.is === 'column' ? printer.column(term) : undefined;
    const where = filter ? sql` FILTER (WHERE ${printer.exact(filter)})` : sql``;
    if (term === undefined) return { selected: sql`count(*)${where}` };
    if (aggregate === 'count')
      return { selected: sql`count(${own?.column.selected(own.name) ?? printer.exact(term)})${where}` };
    const cell = own?.column ?? { textOf: computedText(term) };
    if (own && unit && term.is === 'column') {
      need(own.column.operand && /^(month|day|hour|minute)$/.test(unit), `the database cannot truncate "${term.name}"`);
      return { ...cell, ...terms.truncated(own.name, unit, term) };
    }
    if (aggregate === undefined) {
      const selected = own?.column.selected(own.name) ?? terms.selected(printer.exact(term));
      return { ...cell, selected: sql`(${selected}) COLLATE ${terms.binary}` };
    }
    const kind = kindOf(term);
    need(
      aggregate === 'sum'
        ? terms.sums.includes(kind)
        : /^(min|max)$/.test(aggregate) && !/boolean|uuid|label/.test(kind),
      `the database may have another ${aggregate}() of ${term.type}`,
    );
    return { ...cell, selected: terms.selected(sql`(${sql.raw(aggregate)}(${printer.sorted(term)})${where})`) };
  }

  /** Copies rows into a table of DuckDB, and returns its name. `rest`: what follows the select list. */
  async #copy(cells: readonly Cell[], rest: Sql): Promise<string> {
    const copy = `muster_copy_${(this.#copies += 1)}`;
    const names = cells.map((_, at) => gathered(at));
    // The first column counts the rows, even if no other is read.
    await this.#session.run(
      `CREATE TEMP TABLE ${copy} (${[`${copy} BOOLEAN`, ...cells.map(({ name }) => `${quoted(name)} VARCHAR`)].join(', ')})`,
    );
    const list = sql.join([
      sql`1 AS muster_rows_`,
      ...cells.map(({ selected }, at) => sql`${selected} AS ${sql.raw(gathered(at))}`),
    ]);
    const appender = await this.#session.handle.createAppender(copy, 'main', 'temp');
    try {
      let count = 0;
      for await (const rows of this.#connection.read(sql`SELECT ${list} ${rest}`)) {
        for (const row of rows) {
          appender.appendNull();
          for (const [at, { textOf = String }] of cells.entries()) {
            const value = row[names[at] as string];
            if (value === null) appender.appendNull();
            else appender.appendVarchar(textOf(value));
          }
          appender.endRow();
        }
        // SQLite never yields to the event loop, which brings the abort.
        if ((count += 1) % 256 === 0) await new Promise(setImmediate);
        this.#signal.throwIfAborted();
      }
    } finally {
      appender.closeSync();
    }
    return copy;
  }
}

const clause = (words: Sql, terms: readonly Sql[]): Sql =>
  terms.length > 0 ? sql`${words} ${sql.join(terms)}` : sql``;

const decoded = (cell: Omit<Cell, 'selected'>): string => (cell.decoded ?? String)(quoted(cell.name));

/** Refuses a computed value that DuckDB would round or misread. The rows then travel, and show which column is the cause. */
const computedText =
  (term: Term) =>
  (value: unknown): string => {
    const text = String(value);
    const places = /\.(\d*[1-9])/.exec(text)?.[1]?.length ?? 0;
    const isRounded = /integer|decimal/.test(kindOf(term)) && places > digitsOf(term).places;
    if (isRounded || (isTime(term) && text.includes(' BC'))) throw new Error(`${text} does not fit ${term.type}`);
    return text;
  };

/** Without NULLS, an index serves both directions. An outer join may add nulls to any column. */
function orderOf({ term, isDescending, hasNullsFirst }: Order, printer: TermPrinter, isOneTable: boolean): Sql {
  const isNullable = !isOneTable || term.is !== 'column' || printer.column(term).column.isNullable;
  const nulls = hasNullsFirst ? 'NULLS FIRST' : 'NULLS LAST';
  return sql`${printer.sorted(term)} ${sql.raw(`${isDescending ? 'DESC' : 'ASC'} ${isNullable ? nulls : ''}`)}`;
}
