import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Cluster } from 'muster';
import type { Operator } from '@muster/coordinator';
import { dashboard } from '@muster/dashboard';
import { until } from './wait.ts';

const ofNodes = ['tasks', 'jobs', 'errors', 'clean-up', 'streams', 'actors', 'objects', 'tree', 'node/a'];

/** Every view of a dashboard that belongs to a service, which has more than others. The node `a` has one too. */
export const views: readonly string[] = ['', ...ofNodes, 'requests', 'events', 'queues', 'pipelines', 'runs'];

/** Serves the dashboard as the only page of a service. */
export async function serviceWithPage(
  observer: Operator,
  cluster: Cluster,
): Promise<{ readonly url: string; close(): Promise<void> }> {
  const page = dashboard({ observer, cluster, grafana: 'https://grafana.test', may: () => 'observer' });
  const server = createServer((request, response) => void page.node(request, response)).listen(0, '127.0.0.1');
  await until('the service listens', () => server.address());
  const close = async (): Promise<void> => {
    await page.close();
    server.closeAllConnections();
    server.close();
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, close };
}
