export { LmdbConnection } from './connection.ts';
export { otherHolders } from './lock-file.ts';
