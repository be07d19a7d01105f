// For shards that are databases. `database.ts` makes the jobs, and `driver.ts` says what each kind of database provides.
export type { Database } from './database.ts';
export type { Replica } from './driver.ts';
export { duckdb } from './duckdb.ts';
export type { SqlOrder } from './keyset.ts';
export { postgres } from './postgres.ts';
export { sqlite } from './sqlite.ts';
export { sql } from './statement.ts';
export type { Sql } from './statement.ts';
export { declareTables } from './tables/declare.ts';
export { query } from './tables/query.ts';
export type { QueryRows } from './tables/query.ts';
