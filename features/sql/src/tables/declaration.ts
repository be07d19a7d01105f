// The types of a validated `declareTables` call, which all stages of a statement read.
import type { Connections } from '../connections.ts';
import type { Replica } from '../driver.ts';

export type Paths = string | readonly string[];

export interface FileSource {
  readonly path: Paths | ((replica: Replica) => Paths);
  /** Undefined: the names of the files tell. */
  readonly format?: 'csv' | 'json' | 'parquet' | undefined;
  /** For DuckDB's reader. */
  readonly options: Readonly<Record<string, unknown>>;
}

/** The shard column of a table. Null: it has none. Undefined: the table is whole. */
export type Sharding = string | null | undefined;

/** The options of `declareTables`, checked. */
export interface Declaration {
  /** Separates the caches that a process keeps for each declaration. */
  readonly id: string;
  readonly tables: ReadonlyMap<string, Sharding>;
  readonly files: ReadonlyMap<string, FileSource>;
  readonly connections: Connections | undefined;
  /** False: all tables are files that every node sees, so their shares are `parts` that run anywhere. */
  readonly needsShards: boolean;
  readonly maxBytes: number;
  readonly maxDiskBytes: number;
  readonly settings: Readonly<Record<string, string>>;
}
