// The public API of `muster/sql`, for shards that are databases or files. `database.ts` makes jobs that run SQL on each
// shard, and `tables` runs one statement over all shards.
export type { Database } from './database.ts';
export type { Replica } from './driver.ts';
export { duckdb } from './duckdb.ts';
export type { SqlOrder } from './keyset.ts';
export { postgres } from './postgres.ts';
export { sqlite } from './sqlite.ts';
export { sql } from './statement.ts';
export type { Sql } from './statement.ts';
export { declareTables } from './tables/declare.ts';
export type { WriteOptions } from './tables/output.ts';
export { describeTables, explain, query } from './tables/query.ts';
export type { QueryRows } from './tables/query.ts';
export type { TableDescription } from './tables/table-description.ts';
