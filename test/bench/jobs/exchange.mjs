// @ts-check
import { declareTables, duckdb, sql } from 'muster/sql';

const database = duckdb();

export const write = database.write({
  query: (/** @type {string} */ text) => sql.raw(text),
  writes: 'commutative',
  perShard: true,
});

export const tables = declareTables({ database, sharded: { orders: 'id', visits: 'id' } });
