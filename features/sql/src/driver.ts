// `Driver` and `Connection`: the interfaces that SQLite, PostgreSQL and DuckDB implement for `muster/sql`.
import type { JobContext } from '@muster/worker/jobs';
import type { Sql } from './statement.ts';

/** One replica of a shard. Each has a database of its own. */
export interface Replica {
  /** The id of the shard. */
  readonly shard: number | string;
  /** The id of the node. */
  readonly node: string;
  /** The node's directory for files that must stay. */
  readonly dataDir: string;
}

export type Row = Record<string, unknown>;

export interface Column {
  readonly name: string;
  /**
   * How its values compare. `plain` values compare as in JavaScript, and `text` has a collation. Only the database can
   * sort a `label` of an enum, or compare `opaque` values.
   */
  readonly kind: 'decimal' | 'plain' | 'text' | 'label' | 'opaque';
  /** Names how its values arrive. Types with the same form give equal values for equal contents. Undefined: that depends on the value. */
  readonly form?: string | undefined;
  /** The type to which a bound value is cast. Undefined: the database compares the column with any value exactly. */
  readonly cast?: string | undefined;
  /** Gives one form to values that the database finds equal, such as 1 and 1.0. It gets no null. */
  readonly canonical?: ((value: never) => unknown) | undefined;
  /** The column may be a minimum or maximum by a collation that it does not have itself. */
  readonly hidesCollation?: boolean;
}

/** The result of statements that write. */
export interface Written {
  /** How many rows were inserted, updated or deleted. */
  readonly changes: number;
  /** The rows of RETURNING. */
  readonly rows: Row[];
}

/** One job uses a connection at a time, for one transaction. */
export interface Connection {
  begin(): Promise<void>;
  run(statement: Sql): Promise<Written>;
  /** Fetches each batch only when it is asked for. */
  read(query: Sql): AsyncIterable<Row[]> | Iterable<Row[]>;
  describe(query: Sql): Promise<Column[]>;
  /** As `run`, for a query whose rows depend on the schema alone, so that they may be remembered. */
  inspect?(query: Sql): Promise<Written>;
  end(how: 'COMMIT' | 'ROLLBACK'): Promise<unknown>;
  /** Whether it is open, its database has not been replaced, and no job has left a setting in it. */
  isUsable(): boolean;
  /** Stops the statement that runs, if there is one. The connection is then no longer usable. */
  interrupt?(): void;
  close(): void;
  /** The driver's own connection, if that is DuckDB's. It has no type here, since users may not have that package. */
  readonly handle?: unknown;
}

export type Access = 'read' | 'write';

interface RestoreOptions {
  readonly signal: AbortSignal;
  /** As in `moveShards`. */
  readonly allowLostSettings: boolean;
}

/** The interface that each kind of database implements: SQLite, PostgreSQL and DuckDB. */
export interface Driver {
  readonly dialect: 'duckdb' | 'postgres' | 'sqlite';
  readonly isolation: Readonly<Record<Access, 'shared' | 'exclusive'>>;
  /** Where ORDER BY puts null by default, and so where an index has it. */
  readonly nulls: Readonly<Record<'asc' | 'desc', 'first' | 'last'>>;
  /** The collation that sorts by code point. */
  readonly binary: string;
  /** How many values a statement can bind. */
  readonly maxValues: number;
  /** The user's settings for each DuckDB that opens a shard. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
  /** A query for the `schema` and `name` of each table. */
  readonly tables: Sql;
  /** How long an unused connection is kept, in ms. */
  readonly idleTime: number;
  /** The path of the file, or the name of the database on its server. */
  nameOf(replica: Replica): string;
  /** Only a writer creates a missing database. A reader would take it for an empty shard. */
  open(replica: Replica, access: Access): Promise<Connection>;
  /** Whether `open` has failed only because others use the database, or because its server says to try later. */
  isBusy(error: unknown): boolean;
  /** Writes a consistent copy to `file`. Returns what else `restore` needs, as JSON data. */
  dump(replica: Replica, file: string, ctx: JobContext): Promise<unknown>;
  restore(replica: Replica, file: string, about: unknown, options: RestoreOptions): Promise<void>;
  /** `mayBeShared`: another node has the same name for its replica, so this one may be the source of the move. */
  drop(replica: Replica, mayBeShared: boolean): Promise<void>;
}
