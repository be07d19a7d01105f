// The exports of the dashboard: a handler for a service's own server, a standalone server, and their types.

export { dashboard } from './dashboard.ts';
export type { Dashboard } from './dashboard.ts';
export { loginLine } from './login/logins.ts';
export { serveDashboard } from './serve.ts';
export type { DashboardServer, ServeOptions } from './serve.ts';
export type { DashboardOptions, Person, Role } from './options.ts';
export type { RequestEvents, ServiceCluster } from './service/cluster.ts';
export type { Actions, Source } from './source.ts';
