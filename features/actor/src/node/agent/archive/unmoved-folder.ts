// A check at the start of a service that has switched to a database: its earlier local state must have been moved
// there.

import { ClusterError, systemClock, within } from '@muster/base';
import { holdsState } from '@muster/base/files';
import type { LogStoreConfig } from '@muster/log';
import { openLogs } from '@muster/log';
import { expectFinished } from '../journal/unfinished-store.ts';
import { snapshotLog } from '../snapshots/log-snapshots.ts';

const timeoutMs = 5_000;

/**
 * Refuses to start on a database while the service's local folder still holds state that was not moved there. @throws
 * ClusterError `bad_options`
 */
export async function expectMoved(folder: string, logs: LogStoreConfig): Promise<void> {
  if (!holdsState(folder)) return;
  const limits = { ms: timeoutMs, clock: systemClock, holdsProcess: true };
  const isUsed = await within(isInUse(logs), limits).catch(() => undefined);
  const target = logs.kind === 'postgres' && logs['schema'] === undefined ? '$DATABASE_URL' : 'logs.json';
  const file = target === 'logs.json' ? `, where that file describes the store, as in {"kind": "${logs.kind}", …}` : '';
  const remedy = isUsed
    ? 'The database is already in use, so it cannot take that state. Remove or rename the folder. If it has SQL databases or other files of jobs, remove only snapshots, and logs and log-store in n1, n2 and so on.'
    : `Stop the service that uses it, and run "muster actors move ${folder} ${target}"${file}.`;
  throw new ClusterError(
    'bad_options',
    `The state in ${folder} is not in the database. ${remedy} Another service needs its own dataDir.`,
    { detail: 'logs' },
  );
}

/** @throws ClusterError if a move was interrupted, which may be repeated; LogError */
async function isInUse(logs: LogStoreConfig): Promise<boolean> {
  const store = await openLogs({ ...logs, report: () => undefined });
  try {
    await expectFinished(store);
    const names = (await store.list?.('')) ?? [];
    return names.some((name) => name.indexOf('/') > 0 || name.startsWith(snapshotLog('')));
  } finally {
    await store.close();
  }
}
