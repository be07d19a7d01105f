/** The entry point of the stream feature for other parts of Muster: the public API, and the lag report of consumers. */

export * from './public.ts';

// For the dashboard.
export { consumerGroups } from './consumer/open-consumers.ts';
