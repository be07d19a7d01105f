export { LmdbConnection, loadClient } from './connection.ts';
export { otherHolders } from './lock-file.ts';
