// Keeps the columns and the sample of a table in PostgreSQL between statements. Each statement still asks whether they
// hold, which takes a fraction of the time.
import type { Connection } from '../driver.ts';
import { firstOwnType } from '../postgres-connection.ts';
import { sql, type Sql } from '../statement.ts';

/** By connection, since another database may have the same ids. Each has an entry or two for each declared table. */
const kept = new WeakMap<Connection, Map<string, { readonly version: string; readonly value: unknown }>>();

async function keep<T>(connection: Connection, key: string, version: string, make: () => T | Promise<T>): Promise<T> {
  const entries = kept.get(connection) ?? new Map<string, { version: string; value: unknown }>();
  kept.set(connection, entries);
  const entry = entries.get(key);
  if (entry?.version === version) return entry.value as T;
  const value = await make();
  entries.set(key, { version, value });
  return value;
}

/**
 * Calls `read` only if the table or an enum has changed: each change gives a row of the catalog another `xmin`. A table with
 * children or partitions is always read, since its columns depend on theirs.
 */
export async function keptColumns<T>(connection: Connection, table: string, read: () => Promise<T>): Promise<T> {
  const { rows } = await connection.run(sql`SELECT concat(attrelid, array_agg(xmin),
      CASE WHEN max(atttypid) >= ${firstOwnType} THEN (SELECT array_agg(xmin) FROM pg_enum) END) AS version
    FROM pg_attribute WHERE attrelid = to_regclass(quote_ident(${table})) AND attnum > 0
      AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = to_regclass(quote_ident(${table}))) GROUP BY attrelid`);
  const version = rows[0]?.['version'] as string | undefined;
  return version === undefined ? read() : keep(connection, `columns ${table}`, version, read);
}

/** The distinct texts in the column `cell` of `query`. While they stay the same, so does the array, and what was computed from it. */
export async function keptSample(connection: Connection, table: string, query: Sql): Promise<readonly string[]> {
  const { rows } = await connection.run(sql`SELECT json_agg(cell) AS cells FROM (${query}) AS sample`);
  const json = (rows[0]?.['cells'] ?? '[]') as string;
  const parse = (): string[] => [...new Set(JSON.parse(json) as (string | null)[])].filter((cell) => cell !== null);
  return keep(connection, `sample ${table}`, json, parse);
}
