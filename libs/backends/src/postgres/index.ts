/** The entry point of the PostgreSQL backend: the connection, its options, and helpers for writing statements. */

export { connectClient, loadClient, newClient } from './client.ts';
export type { Address } from './client.ts';
export { PostgresConnection } from './connection.ts';
export { lacksRight, stateOf } from './errors.ts';
export { postgresRules } from './options.ts';
export type { PostgresOptions } from './options.ts';
export { bytesOf, reading, sqlOf, sqlOfAll, writing } from './sql.ts';
export type { Row, Table } from './sql.ts';
