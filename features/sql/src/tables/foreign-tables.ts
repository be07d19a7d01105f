// Lets a shard read tables of SQLite and PostgreSQL. It copies what a fragment needs into DuckDB, which runs the
// fragment, so the dialect is always the same.
import { badOptions, messageOf } from '@muster/base';
import type { Transaction } from '../connections.ts';
import type { Connection } from '../driver.ts';
import { identifier, sql, type Sql } from '../statement.ts';
import { placesIn } from './decimal-places.ts';
import { need } from './declined.ts';
import type { Session } from './engine.ts';
import type { Condition, Delegation, Order, Read, Restriction, Typed } from './messages.ts';
import { projection } from './schema.ts';
import { gathered } from './splits.ts';
import type { Found, Tables } from './storage.ts';
import { folded, quoted } from './tree.ts';

/** A column of a copy. */
interface Cell {
  readonly name: string;
  /** The expression that is selected from the database. */
  readonly selected: Sql;
  /** Turns what the database gives into text. It gets no null. */
  readonly textOf?: (value: unknown) => string;
  /** DuckDB's SQL for what the text in `cell` is cast from. Default: the text. */
  readonly decoded?: (cell: string) => string;
}

export interface ForeignColumn extends Typed, Cell {
  /** False only if the database has checked that for all rows. */
  readonly isNullable: boolean;
  readonly restrictions: readonly Omit<Restriction, 'column'>[];
  /** For a decimal without a fixed scale: returns the same column with the type that the plan has chosen. */
  readonly as?: (type: string) => ForeignColumn;
  /** An operand for which the database finds at least the rows that DuckDB would. Undefined: there is none. */
  operandOf(operand: Condition['operands'][number], operator: Condition['operator']): Sql | undefined;
  /** A condition that finds the values for which `operandOf` is not safe. They pass every filter. */
  readonly unusual?: Sql;
  /** The column as it compares and sorts in DuckDB. */
  readonly compared?: Sql | undefined;
  /** The aggregates for which the database gives DuckDB's result, in the form of `selected`. */
  readonly aggregates?: Readonly<Record<string, Sql | undefined>> | undefined;
  /** An aggregate that finds a value which `textOf` refuses, and which a sum or a count would hide. */
  readonly misfit?: Sql | undefined;
}

const maxOperands = 1_000;

/** Returns no column if there is no such table. */
export type Dialect = (connection: Connection, table: string) => Promise<ForeignColumn[]>;

export class ForeignTables implements Tables {
  readonly #dialect: Dialect;
  readonly #connection: Connection;
  readonly #binary: Sql;
  readonly #session: Session;
  readonly #signal: AbortSignal;
  readonly #columns = new Map<string, readonly ForeignColumn[]>();
  #copies = 0;

  constructor(dialect: Dialect, { connection, driver }: Transaction, session: Session, signal: AbortSignal) {
    this.#dialect = dialect;
    this.#connection = connection;
    this.#binary = sql.raw(driver.binary);
    this.#session = session;
    this.#signal = signal;
  }

  async describe(table: string, keyName: string | undefined): Promise<Found> {
    const all = await this.#dialect(this.#connection, table);
    if (all.length === 0) throw new Error(`The database has no table "${table}".`);
    this.#columns.set(table, all);
    const columns = all.map(({ name, type }) => ({ name, type }));
    const key = all.find(({ name }) => keyName !== undefined && folded(name) === folded(keyName));
    const restrictions = all.flatMap((each) => each.restrictions.map((one) => ({ ...one, column: each.name })));
    if (key === undefined) return { columns, restrictions, hasNullKey: true };
    const { rows } = await this.#connection.run(
      sql`SELECT ${key.selected} AS cell FROM ${identifier(table)} LIMIT 256`,
    );
    return {
      columns,
      restrictions,
      hasNullKey: key.isNullable,
      sample: [...new Set(rows.flatMap(({ cell }) => (cell === null ? [] : String(cell as string))))],
    };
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
    const where = sql.join(
      reads.map((read) => sql`(${filterOf(read, all)})`),
      ' OR ',
    );
    const copy = await this.#copy(columns, sql`FROM ${identifier(table)} WHERE ${where}`);
    const valueOf = (column: Typed): string | undefined =>
      columns.includes(column as ForeignColumn) ? decoded(column as ForeignColumn) : undefined;
    return `${projection(all, valueOf)} FROM ${copy}`;
  }

  async delegate(read: Read, { items, first }: Delegation): Promise<string> {
    const all = this.#columnsFor(read.table, [read]);
    const own = (name: string): ForeignColumn => {
      const column = columnOf(name, read, all);
      need(column, `"${name}" has another type on this shard`);
      return column;
    };
    const filters = [filterOf(read, all), ...read.conditions.map((each) => exactFilterOf(own(each.column), each))];
    const cells = items.map(({ aggregate, column }, at) => ({
      ...this.#cellOf(column === undefined ? undefined : own(column), aggregate),
      name: gathered(at),
    }));
    // The first cell is the constant 1.
    const keys = items.flatMap(({ aggregate }, at) => (aggregate || first ? [] : sql.raw(String(at + 2))));
    const orders = first?.orders.map((order) => orderOf(own(order.column), order)) ?? [];
    const misfits = (first ? [] : read.columns).flatMap(({ name }, at) => {
      const column = own(folded(name));
      return column.misfit ? { ...column, name: `misfit_${at}`, selected: column.misfit } : [];
    });
    const clause = (words: Sql, terms: readonly Sql[]): Sql =>
      terms.length > 0 ? sql`${words} ${sql.join(terms)}` : sql``;
    const rest = sql`FROM ${identifier(read.table)} WHERE ${sql.join(filters, ' AND ')}
      ${clause(sql`GROUP BY`, keys)} ${clause(sql`ORDER BY`, orders)} ${first ? sql`LIMIT ${first.count}` : sql``}`;
    // The last stage then asks for the rows instead, which never overflow.
    const copy = await this.#copy([...cells, ...misfits], rest).catch((error: unknown) => {
      throw placesIn(error) ? error : badOptions(messageOf(error), { cause: error });
    });
    return `SELECT ${[...cells.map((cell) => `${decoded(cell)} AS ${cell.name}`), 'true'].join(', ')} FROM ${copy}`;
  }

  /** Groups are made of the texts that DuckDB gets. Where it finds two of them equal, it combines their rows. */
  #cellOf(column: ForeignColumn | undefined, aggregate: string | undefined): Omit<Cell, 'name'> {
    if (column === undefined || aggregate === 'count') return { selected: sql`count(${column?.selected ?? sql`*`})` };
    if (aggregate === undefined) return { ...column, selected: sql`(${column.selected}) COLLATE ${this.#binary}` };
    const selected = column.aggregates?.[aggregate];
    need(selected, `the database may have another ${aggregate}() of "${column.name}"`);
    return { ...column, selected };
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

const decoded = (cell: Cell): string => (cell.decoded ?? String)(quoted(cell.name));

/** With another type, the whole table may compare in another way. */
function columnOf(name: string, { columns }: Read, own: readonly ForeignColumn[]): ForeignColumn | undefined {
  const { type } = columns.find((each) => folded(each.name) === name) ?? {};
  return own.find((each) => folded(each.name) === name && each.type === type);
}

function comparedOf({ name, compared }: ForeignColumn): Sql {
  need(compared, `the database may compare "${name}" in another way`);
  return compared;
}

/**
 * A filter that passes exactly the rows that DuckDB would. It asks for the operands of IN, since those have no margin.
 */
function exactFilterOf(column: ForeignColumn, { operator, operands }: Condition): Sql {
  if (operator.startsWith('IS')) return sql`(${column.selected}) ${sql.raw(operator)}`;
  need(operator === 'IN' || !column.type.startsWith('ENUM'), `DuckDB may compare "${column.name}" as text`);
  const values = operands.map((operand) => column.operandOf(operand, 'IN'));
  need(
    !values.includes(undefined) && values.length <= maxOperands,
    `the database may read the values for "${column.name}" in another way`,
  );
  return sql`${comparedOf(column)} ${sql.raw(operator)} (${sql.join(values)})`;
}

/** Without NULLS, an index serves both directions. */
function orderOf(column: ForeignColumn, { isDescending, hasNullsFirst }: Order): Sql {
  const nulls = hasNullsFirst ? 'NULLS FIRST' : 'NULLS LAST';
  return sql`${comparedOf(column)} ${sql.raw(`${isDescending ? 'DESC' : 'ASC'} ${column.isNullable ? nulls : ''}`)}`;
}

function filterOf(read: Read, own: readonly ForeignColumn[]): Sql {
  const filters = read.conditions.flatMap(({ column: name, operator, operands }) => {
    const column = columnOf(name, read, own);
    if (column === undefined) return [];
    if (!/^(IN|[<>]=?|IS( NOT)? NULL)$/.test(operator)) throw badOptions(`Unknown operator ${operator}.`);
    const values = operands.map((operand) => column.operandOf(operand, operator));
    if (values.includes(undefined) || values.length > maxOperands) return [];
    // In PostgreSQL, a row type whose fields are null is null too.
    if (operator === 'IS NOT NULL') return sql`${column.selected} IS NOT NULL`;
    const test = sql`${identifier(column.name)} ${sql.raw(operator)} ${values.length > 0 ? sql`(${sql.join(values)})` : sql``}`;
    return column.unusual ? sql`(${test} OR ${column.unusual})` : test;
  });
  return sql.join([sql`1 = 1`, ...filters], ' AND ');
}
