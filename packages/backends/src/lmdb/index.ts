export { LmdbConnection } from './connection.ts';
