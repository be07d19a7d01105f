import { join } from 'node:path';
import { duckdb } from 'muster/sql';

/** A text as a literal of SQL, for statements that take no parameters. */
export const quoted = (text) => `'${text.replaceAll("'", "''")}'`;

export const smallTables = ['customer', 'nation', 'part', 'partsupp', 'region', 'supplier'];

/** Each node has a file for each of its shards, and one with the small tables. */
export const db = duckdb({
  setup: ({ dataDir }) =>
    `ATTACH ${quoted(join(dataDir, 'small.duckdb'))} (READ_ONLY); SET search_path = 'main,small.main'`,
});
