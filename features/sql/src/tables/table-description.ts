// The types that `describeTables` returns.

/** A declared table, as statements see it. */
export interface TableDescription {
  readonly name: string;
  /** With DuckDB's types. `restriction`: why statements cannot use the column in every way. */
  readonly columns: readonly { readonly name: string; readonly type: string; readonly restriction?: string }[];
  readonly format?: 'csv' | 'json' | 'parquet' | 'duckdb' | 'sqlite' | 'postgres' | undefined;
  /** Of its files, or of its pages in the databases. Undefined: unknown, as for a view. */
  readonly bytes?: number | undefined;
  readonly fileCount: number;
  /** The first 1,000 of each replica. */
  readonly files: readonly FileDescription[];
  /** The files and lines that are not read. */
  readonly leftOut: readonly string[];
  /** Why it cannot be read. The other fields are then empty. */
  readonly error?: string;
}

/** A file of a table. */
export interface FileDescription {
  /** On its node. */
  readonly path: string;
  /** Only if each shard has its own files. */
  readonly shard?: number | string;
  /** How many of its bytes are read. */
  readonly bytes: number;
  /** Only of CSV and JSON. */
  readonly rows?: number;
  /** The options of DuckDB's reader, found or given, such as `delim`. */
  readonly options: Readonly<Record<string, unknown>>;
  /** By column: its decimal mark, or its order of day, month and year. */
  readonly spellings: Readonly<Record<string, string>>;
}
