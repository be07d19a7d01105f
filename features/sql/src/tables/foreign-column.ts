// A column of SQLite or PostgreSQL: how it is selected and compared there, and how its values reach DuckDB.
import type { Sql } from '../statement.ts';
import type { Restriction, Typed } from './messages.ts';

/** A column of a copy. */
export interface Cell {
  readonly name: string;
  /** The expression that is selected from the database. */
  readonly selected: Sql;
  /** Turns what the database gives into text. It gets no null. */
  readonly textOf?: (value: unknown) => string;
  /** DuckDB's SQL for what the text in `cell` is cast from. Default: the text. */
  readonly decoded?: (cell: string) => string;
}

/** Its functions take the column's name in a query. */
export interface ForeignColumn extends Typed, Omit<Cell, 'selected'> {
  readonly selected: (name: Sql) => Sql;
  /** False only if the database has checked that for all rows. */
  readonly isNullable: boolean;
  readonly restrictions: readonly Omit<Restriction, 'column'>[];
  /** For a decimal without a fixed scale: returns the same column with the type that the plan has chosen. */
  readonly as?: (type: string) => ForeignColumn;
  /** The column as it compares in DuckDB, except in the rows that are `unusual`. Undefined: there is no such form. */
  readonly operand?: ((name: Sql) => { value: Sql; unusual?: Sql }) | undefined;
  /** A comparison with constants that an index can serve, and that finds at least the rows that DuckDB would. */
  readonly near?: ((name: Sql, operator: string, texts: readonly string[]) => Sql | undefined) | undefined;
  /** An aggregate that finds a value which `textOf` refuses, and which a sum or a count would hide. */
  readonly misfit?: (name: Sql) => Sql;
}
