// Tables of SQLite and PostgreSQL. The shard copies what a fragment needs into DuckDB, which runs it, so the dialect is always the same.
import { badOptions } from '@muster/base';
import type { Connection } from '../driver.ts';
import { identifier, sql, type Sql } from '../statement.ts';
import type { Session } from './engine.ts';
import type { Condition, Read, Typed } from './messages.ts';
import { projection } from './schema.ts';
import type { Found, Tables } from './storage.ts';
import { folded, quoted } from './tree.ts';

export interface ForeignColumn extends Typed {
  readonly isNullable: boolean;
  /** What the database is asked for. */
  readonly selected: Sql;
  /** Turns what the database gives into text. It gets no null. */
  readonly textOf?: (value: unknown) => string;
  /** DuckDB's SQL for what the text in `cell` is cast from. Default: the text. */
  readonly decoded?: (cell: string) => string;
  /** An operand for which the database finds at least the rows that DuckDB would. Undefined: there is none. */
  operandOf(operand: Condition['operands'][number], operator: Condition['operator']): Sql | undefined;
  /** Finds the values for which that does not hold. They pass every filter. */
  readonly unusual?: Sql;
}

/** Returns no column if there is no such table. */
export type Dialect = (connection: Connection, table: string) => Promise<ForeignColumn[]>;

export class ForeignTables implements Tables {
  readonly #dialect: Dialect;
  readonly #connection: Connection;
  readonly #session: Session;
  readonly #signal: AbortSignal;
  readonly #columns = new Map<string, readonly ForeignColumn[]>();
  #copies = 0;

  constructor(dialect: Dialect, connection: Connection, session: Session, signal: AbortSignal) {
    this.#dialect = dialect;
    this.#connection = connection;
    this.#session = session;
    this.#signal = signal;
  }

  async describe(table: string, keyName: string | undefined): Promise<Found> {
    const all = await this.#dialect(this.#connection, table);
    if (all.length === 0) throw new Error(`The database has no table "${table}".`);
    this.#columns.set(table, all);
    const columns = all.map(({ name, type }) => ({ name, type }));
    const key = all.find(({ name }) => keyName !== undefined && folded(name) === folded(keyName));
    if (key === undefined) return { columns, hasNullKey: true };
    const { rows } = await this.#connection.run(
      sql`SELECT ${key.selected} AS cell FROM ${identifier(table)} LIMIT 256`,
    );
    return {
      columns,
      hasNullKey: key.isNullable,
      sample: [...new Set(rows.flatMap(({ cell }) => (cell === null ? [] : String(cell as string))))],
    };
  }

  async provide(table: string, reads: readonly Read[]): Promise<string> {
    const all = this.#columns.get(table) ?? [];
    const wanted = new Set(reads.flatMap((read) => read.columns).map(({ name }) => folded(name)));
    const columns = all.filter(({ name }) => wanted.has(folded(name)));
    const [copy, cells] = [`muster_copy_${(this.#copies += 1)}`, columns.map((_, at) => `cell${at}`)];
    // The first column counts the rows, even if no other is read.
    await this.#session.run(
      `CREATE TEMP TABLE ${copy} (${[`${copy} BOOLEAN`, ...columns.map(({ name }) => `${quoted(name)} VARCHAR`)].join(', ')})`,
    );
    const list = sql.join([
      sql`1 AS row_`,
      ...columns.map(({ selected }, at) => sql`${selected} AS ${sql.raw(`cell${at}`)}`),
    ]);
    const where = sql.join(
      reads.map((read) => sql`(${filterOf(read, all)})`),
      ' OR ',
    );
    const appender = await this.#session.handle.createAppender(copy, 'main', 'temp');
    try {
      let count = 0;
      for await (const rows of this.#connection.read(sql`SELECT ${list} FROM ${identifier(table)} WHERE ${where}`)) {
        for (const row of rows) {
          appender.appendNull();
          for (const [at, { textOf = String }] of columns.entries()) {
            const value = row[cells[at] as string];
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
    const valueOf = (column: Typed): string | undefined => {
      const at = columns.indexOf(column as ForeignColumn);
      return at < 0 ? undefined : (columns[at]?.decoded ?? String)(quoted(column.name));
    };
    return `${projection(all, valueOf)} FROM ${copy}`;
  }
}

function filterOf({ columns, conditions }: Read, own: readonly ForeignColumn[]): Sql {
  const filters = conditions.flatMap(({ column: name, operator, operands }) => {
    const column = own.find((each) => folded(each.name) === name);
    // With another type, the whole table may compare in another way.
    if (column === undefined || column.type !== columns.find((each) => folded(each.name) === name)?.type) return [];
    if (!/^(IN|[<>]=?|IS( NOT)? NULL)$/.test(operator)) throw badOptions(`Unknown operator ${operator}.`);
    const values = operands.map((operand) => column.operandOf(operand, operator));
    if (values.includes(undefined) || values.length > 1_000) return [];
    // In PostgreSQL, a row type whose fields are null is null too.
    if (operator === 'IS NOT NULL') return sql`${column.selected} IS NOT NULL`;
    const test = sql`${identifier(column.name)} ${sql.raw(operator)} ${values.length > 0 ? sql`(${sql.join(values)})` : sql``}`;
    return column.unusual ? sql`(${test} OR ${column.unusual})` : test;
  });
  return sql.join([sql`1 = 1`, ...filters], ' AND ');
}
