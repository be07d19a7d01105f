export * from './public.ts';

// For the dashboard.
export { consumerGroups } from './consumer/open-consumers.ts';
