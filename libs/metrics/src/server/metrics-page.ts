// Serves `/metrics` in the text format that the scraper asks for.
import { isIP } from 'node:net';
import type { MetricsSnapshot } from '../snapshot.ts';
import type { TextFormat } from '../text.ts';
import type { Page, PageAddress, PageRequest, PageServer } from './page-server.ts';
import { jsonPage, servePages } from './page-server.ts';

const contentTypes: Readonly<Record<TextFormat, string>> = {
  prometheus: 'text/plain; version=0.0.4; charset=utf-8',
  openmetrics: 'application/openmetrics-text; version=1.0.0; charset=utf-8',
};

/** The format for a request with this `Accept` header. */
function formatFor(accept: string = ''): TextFormat {
  return accept.includes('application/openmetrics-text') ? 'openmetrics' : 'prometheus';
}

/** The metrics in the format that the request asks for. */
export function metricsPage(read: () => MetricsSnapshot, { headers, isLocal }: PageRequest): Page {
  if (isLocal && !isOwnName(headers.host)) {
    const error = `Metrics are not shown under the name "${headers.host}"; use localhost or an IP address.`;
    return jsonPage(403, { error });
  }
  const format = formatFor(headers.accept);
  return { status: 200, type: contentTypes[format], body: read().text(format) };
}

/** A server for `/metrics` alone. @throws ClusterError `bad_options` with the detail `metrics` if it cannot listen */
export function serveMetrics(at: PageAddress, read: () => MetricsSnapshot): Promise<PageServer> {
  return servePages({
    ...at,
    option: 'metrics',
    answer: (request) =>
      request.path === '/metrics'
        ? metricsPage(read, request)
        : jsonPage(404, { error: 'Unknown path; use /metrics.' }),
  });
}

/**
 * Whether the Host header is `localhost` or an IP address. Other names may come from a foreign web page whose name
 * resolves to this machine (DNS rebinding).
 */
function isOwnName(host: string = ''): boolean {
  const name = host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return name === 'localhost' || isIP(name) !== 0;
}
