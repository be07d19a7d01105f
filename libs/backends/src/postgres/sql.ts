/** The types and SQL fragments with which features write their PostgreSQL requests. */

/** Values as PostgreSQL writes them, whatever parsers the program has set for `pg`. */
export type Row = readonly (string | null)[];

export interface Request {
  readonly text: string;
  /** Only for a text with one statement. */
  readonly values?: readonly unknown[];
  /** Until it is aborted, the request outlasts the silence of its connection. */
  readonly patience?: AbortSignal;
  /** The server is to finish it even if that takes longer than anybody waits. */
  readonly isLong?: boolean;
}

export interface Table {
  readonly name: string;
  /** The column definitions for `create table`. */
  readonly columns: string;
  /** A column that PostgreSQL should not try to compress. */
  readonly bulky?: string;
  /** Statements for what is created together with it. */
  readonly beside?: (schema: string) => readonly string[];
}

// Several statements in one text are one message and one transaction. So they need one round trip, keep no state in a session, and a
// client that freezes or is cut off never holds a lock. They cannot have parameters, so values are numbers or pass `sqlOf`.

/** Begins a text that reads. It makes a replica refuse the text, since a replica may lack rows that exist. */
export const reading = 'set transaction isolation level read committed, read write;';

/** Begins a text that writes. Each statement sees what was committed before it, and the answer follows the flush, whatever the defaults are. */
export const writing = 'set transaction isolation level read committed; set local synchronous_commit = on;';

/** Formats bytes as an SQL expression. It has no quote and no backslash, so no setting changes its meaning. */
export function sqlOf(bytes: Uint8Array): string {
  return `decode('${base64Of(bytes)}', 'base64')`;
}

/** Like `sqlOf`, as an expression for a select list that gives a row for each value. PostgreSQL parses it as one constant. */
export function sqlOfAll(values: readonly (Uint8Array | undefined)[]): string {
  const items = values.map((bytes) => (bytes === undefined ? 'null' : `"${base64Of(bytes)}"`));
  return `decode(unnest('{${items.join()}}'::text[]), 'base64')`;
}

function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

/** The bytes of a value that was selected with `encode(…, 'base64')`. */
export function bytesOf(value: string | null | undefined): Buffer {
  return Buffer.from(value ?? '', 'base64');
}
