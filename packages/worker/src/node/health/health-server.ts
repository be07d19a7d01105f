// The HTTP server that answers a node's health probes and metrics scrapers.
import type { MetricsSnapshot } from '@muster/metrics';
import type { Page, PageAddress, PageRequest, PageServer } from '@muster/metrics/server';
import { jsonPage, metricsPage, servePages } from '@muster/metrics/server';
import type { Health } from './health.ts';

/** Where probes and scrapers reach the node. */
export type HealthAddress = PageAddress;
export type HealthServer = PageServer;

/** The sources of a node's pages. */
export interface HealthPages {
  readonly look: () => Health;
  /** Default: there are none. */
  readonly metrics?: (() => MetricsSnapshot) | undefined;
  /** Whether other machines may read the metrics, which reveal job names. Default: false. */
  readonly everywhere?: boolean | undefined;
}

/**
 * Answers `GET /healthz` (always 200 while the agent's event loop runs), `GET /readyz` (200 if the node accepts jobs,
 * otherwise 503 with the reasons) and `GET /metrics`. It needs no authentication, so the first two reveal nothing else.
 * @throws ClusterError `bad_options` with the detail `health` if it cannot listen.
 */
export function serveHealth(at: HealthAddress, pages: HealthPages): Promise<HealthServer> {
  return servePages({ ...at, option: 'health', answer: (request) => healthPage(request, pages) });
}

export function healthPage(request: PageRequest, { look, metrics, everywhere = false }: HealthPages): Page {
  const { path, isLocal } = request;
  if (path === '/healthz') return jsonPage(200, { alive: true });
  if (path === '/readyz') {
    const { ready, why } = look();
    return jsonPage(ready ? 200 : 503, { ready, why });
  }
  if (path !== '/metrics' || metrics === undefined)
    return jsonPage(404, { error: 'Unknown path; use /healthz or /readyz.' });
  if (isLocal || everywhere) return metricsPage(metrics, request);
  const error = 'Metrics name jobs. To show them to other machines, start the node with --metrics-port.';
  return jsonPage(403, { error });
}

export interface MetricsEndpoint {
  /** The address of a server for `/metrics` alone. Undefined: none is needed. */
  readonly own: HealthAddress | undefined;
  /** Whether the server for health shows metrics to everybody who can reach it. */
  readonly besideHealth: boolean;
}

/** Where a node shows its metrics. If both options name one port, there is one server. */
export function metricsEndpoint({
  health,
  metrics,
}: Partial<Record<'health' | 'metrics', HealthAddress | undefined>>): MetricsEndpoint {
  const isSame =
    metrics !== undefined &&
    metrics.port !== 0 &&
    metrics.port === health?.port &&
    (metrics.host === undefined || metrics.host === health.host);
  return { own: isSame ? undefined : metrics, besideHealth: isSame };
}
