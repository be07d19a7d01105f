import { badOptions, checkOptions, ClusterError } from '@muster/base';
import { movedFile, nodeId } from '@muster/base/files';
import { startDefaults } from '@muster/rexi';
import type { JobEntry, NodeOptions } from '@muster/worker';
import { loadServicePool } from '@muster/worker';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { keptDirectory, sharedSnapshots } from './kept-directory.ts';
import type { Settings } from './settings.ts';

/** Where a node keeps its state. */
export interface State {
  readonly options: Pick<NodeOptions, 'dataDir' | 'logs' | 'snapshots' | 'snapshotsInLogs' | 'isTemporary'>;
  /** A digest of the database's address and schema. */
  readonly database?: string;
  readonly release?: () => Promise<void>;
}

/** The kinds of actors whose state lasts. Queues, runs and catalogs are such actors. */
export function statefulKinds(jobs: ReadonlyMap<string, JobEntry>): NonNullable<JobEntry['actor']>[] {
  return [...jobs.values()].flatMap(({ actor }) =>
    actor && (actor.rules.durable || actor.rules.snapshotMs > 0) ? actor : [],
  );
}

export function temporaryState(dataDir: string): State {
  return { options: { dataDir, logs: { kind: 'memory' }, isTemporary: true } };
}

/** @throws ClusterError `bad_options` for a wrong address, or without the driver */
export async function databaseState(dataDir: string, database: NonNullable<Settings['database']>): Promise<State> {
  const { loadClient, postgresRules } = await import('@muster/backends/postgres');
  const given = typeof database === 'string' ? { url: database } : { ...database, url: database.url ?? '' };
  checkOptions(given, postgresRules, { of: 'Cluster.start', within: 'database.' });
  await loadClient('option database');
  const { hash } = await import('node:crypto');
  return {
    options: { dataDir, logs: { ...given, kind: 'postgres' }, snapshotsInLogs: startDefaults.snapshotsInLogs },
    database: hash('sha256', JSON.stringify(given, ['url', 'schema'])),
  };
}

interface FolderOptions {
  readonly jobs: ReadonlyMap<string, JobEntry>;
  readonly drainMs: number;
  readonly lock: (dataDir: string) => Promise<() => Promise<void>>;
}

/** @throws ClusterError `bad_options` without the driver, and if the folder cannot be written or is in use */
export async function folderState(folder: string, { jobs, drainMs, lock }: FolderOptions): Promise<State> {
  if (existsSync(join(folder, movedFile)))
    throw badOptions(`The state in ${folder} was moved to a database. Set database to its URL, or another dataDir.`);
  const durable = statefulKinds(jobs).find(({ rules }) => rules.durable);
  if (durable) await (await import('@muster/backends/lmdb')).loadClient(`state of "${durable.kind}"`);
  const dataDir = join(folder, nodeId);
  await keptDirectory(folder, 1, 'the number of nodes', drainMs);
  const { makeIgnoredDirectory } = await loadServicePool();
  try {
    for (const path of [dataDir, join(folder, 'snapshots')]) makeIgnoredDirectory(path);
    const release = await lock(dataDir);
    return { options: { dataDir, snapshots: await sharedSnapshots(folder) }, release };
  } catch (cause) {
    throw await unusable(folder, cause);
  }
}

async function unusable(folder: string, cause: unknown): Promise<unknown> {
  const pid = await (await import('@muster/worker')).ownerOf(join(folder, nodeId));
  if (pid === undefined && cause instanceof ClusterError) return cause;
  const text =
    pid === undefined
      ? `The jobs module declares state, but ${folder} cannot be written (${(cause as NodeJS.ErrnoException).code}). Set dataDir to a folder that lasts, or database to the URL of PostgreSQL.`
      : `Another copy of this service (PID ${pid}) keeps its state in ${folder}. For several copies, set database to the URL of PostgreSQL. Give another service its own dataDir.`;
  return new ClusterError('bad_options', `${text} Tests can set temporary: true.`, { detail: 'dataDir', cause });
}
