/** The entry point of the LMDB backend. */

export { LmdbConnection, loadClient } from './connection.ts';
export { otherHolders } from './lock-file.ts';
