import { ClusterError, isLoopback, refuseUnknown } from '@muster/base';
import { MetricsSnapshot, Registry } from '@muster/metrics';
import type { PageAddress } from '@muster/metrics/server';
import { authorityOf, certificateEnds, warnOfSecrets, type TlsOptions } from '@muster/rexi';
import { serveObjects, type ObjectServer } from '../server/object-server.ts';
import { ofServers, ownSeams, type ServerSettings } from '../server/settings.ts';
import { openSpill } from './spill-directory.ts';

/**
 * Starts an object server in this process, which ends with it. To start one in its own process, use `startObjectServer`
 * or `muster-objects`.
 * @throws ClusterError `bad_options`, with the detail `EADDRINUSE` if a server with this name exists
 */
export async function objectServer(settings: ServerSettings): Promise<ObjectServer> {
  refuseUnknown(settings, ofServers, 'objectServer');
  const { spill: disk, listen, plaintext = false, metrics, ...options } = settings;
  if (listen !== undefined) refusePlaintext(listen, plaintext);
  const spill = disk && (await openSpill(disk));
  try {
    const seams = ownSeams(settings);
    const server = await serveObjects({ ...options, listen, secret: seams.keyring.first, spill }, seams);
    void server.closed.then(seams.keyring.follow(warnOfSecrets));
    return metrics === undefined ? server : await withMetrics(server, metrics, options.tls);
  } catch (error) {
    await spill?.close();
    throw error;
  }
}

/** Adds an HTTP endpoint for metrics. Its code is loaded on demand, since few servers need it. */
async function withMetrics(server: ObjectServer, at: PageAddress, tls: TlsOptions | undefined): Promise<ObjectServer> {
  const { observeProcess, serveMetrics } = await import('@muster/metrics/server');
  const own = new Registry();
  observeProcess(own);
  own.observed('muster_certificate_expiry_timestamp_seconds', () => certificateEnds(tls));
  const read = (): MetricsSnapshot => new MetricsSnapshot([...server.metrics().families, ...own.collect()]);
  try {
    const pages = await serveMetrics(at, read);
    void server.closed.then(() => pages.close());
    return { ...server, metricsUrl: `${pages.address}/metrics` };
  } catch (error) {
    await server.close();
    throw error;
  }
}

function refusePlaintext(listen: string, plaintext: boolean): void {
  if (listen.startsWith('wss:') || plaintext || isLoopback(authorityOf(listen))) return;
  const text = `${listen} can be reached from other machines and is not encrypted. Say wss://, with certificates, or plaintext if the network is trusted.`;
  throw new ClusterError('bad_options', text, { detail: 'listen' });
}
