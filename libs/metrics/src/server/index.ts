// The entry for processes that serve metrics and health pages over HTTP.

export { metricsPage, serveMetrics } from './metrics-page.ts';
export { jsonPage, servePages } from './page-server.ts';
export type { Page, PageAddress, PageRequest, PageServer, PageServerOptions } from './page-server.ts';
export { observeProcess } from './process-metrics.ts';
