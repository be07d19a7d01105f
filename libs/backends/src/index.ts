/**
 * The entry point for what all backends share: their error, option types and helpers. Each connection has its own
 * entry.
 */

export { BackendError } from './backend-error.ts';
export type { BackendErrorCode } from './backend-error.ts';
export { importPeer } from './import-peer.ts';
export type { JetStreamOptions, NatsOptions } from './nats/options.ts';
export { Outage } from './outage.ts';
export { partsOf } from './postgres/address.ts';
export { failureOf, stateOf } from './postgres/errors.ts';
export { postgresRules } from './postgres/options.ts';
export type { PostgresOptions } from './postgres/options.ts';
export { isBrokenConnection, isFullDisk, reasonOf } from './reason.ts';
