// Collects the statistics of a service's object servers for the dashboard.
import type { ObjectServerCoreStats } from '@muster/store';
import { openStores } from '@muster/store';
import type { ObjectServerInfo } from '../wire/answers.ts';

interface WithStats {
  stats(options: { readonly timeout: number }): Promise<ObjectServerCoreStats>;
}

/** How long an object server may take to answer, in ms. */
const answerMs = 2_000;

/** The object servers behind the named stores of this process. */
export async function objectServers(): Promise<ObjectServerInfo[]> {
  const found = (await openStores()).flatMap(({ name, connector }) =>
    hasStats(connector) ? [{ store: name, connector }] : [],
  );
  return Promise.all(
    found.map(async ({ store, connector }) => ({
      store,
      stats: await connector.stats({ timeout: answerMs }).catch(() => undefined),
    })),
  );
}

function hasStats(connector: object): connector is WithStats {
  return 'stats' in connector && typeof connector.stats === 'function';
}
