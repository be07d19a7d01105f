// `Tables`, the interface through which a shard describes and reads its tables, whether they are in a database or in
// files.
import type { Session } from './engine.ts';
import type { Read, TableFacts } from './messages.ts';
import type { Lookup, Work } from './terms.ts';
import { folded, quoted } from './tree.ts';

/** A shard's description of a table. `sample`: some distinct values of the shard column, as texts. */
export type Found = Omit<TableFacts, 'followsRing' | 'hashes'> & { readonly sample?: readonly string[] };

/** No larger table is sent to the shards. */
export const maxSentBytes = 2 ** 22;

/** The rows of a table in a database are counted only up to this size. */
export const maxCountedBytes: number = 2 * maxSentBytes;

/** The interface through which a shard reads one kind of storage: a database or files. */
export interface Tables {
  describe(table: string, key: string | undefined): Promise<Found>;
  /** A query for the table, with at least what `reads` need. Undefined: DuckDB knows it by its name. */
  provide(
    table: string,
    reads: readonly Read[],
    share: readonly [index: number, count: number],
  ): Promise<string | undefined>;
  /** Lets the database do its part, and returns a query for the result. @throws Declined */
  delegate?(work: Work): Promise<string>;
  /** Lets the database answer a whole statement. @throws Declined */
  lookUp?(lookup: Lookup): Promise<{ rows: unknown[][]; bytes: number }>;
  /** Why `provide` has left filters to DuckDB since the last call. */
  takeReasons?(): string[];
}

/** Describes a table that DuckDB itself can read. The sample has the `max` lowest values in a hundred times as many rows. */
export async function inspect(session: Session, from: string, key: string | undefined, max = 10_000): Promise<Found> {
  const columns = await session.describe(`FROM ${from}`);
  if (key === undefined || !columns.some(({ name }) => folded(name) === folded(key)))
    return { columns, hasNullKey: true };
  const hasNullKey = await session.value<boolean>(`EXISTS (FROM ${from} WHERE ${quoted(key)} IS NULL)`);
  const rows = await session.rows<{ key: string }>(
    `SELECT CAST(own AS VARCHAR) AS key FROM (SELECT DISTINCT own FROM (SELECT ${quoted(key)} FROM ${from} LIMIT ${100 * max}) AS t(own))
      WHERE own IS NOT NULL ORDER BY own LIMIT ${max}`,
  );
  return { columns, hasNullKey, sample: rows.map((row) => row.key) };
}
