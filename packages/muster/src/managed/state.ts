// Opens the folder or database in which the nodes of `Cluster.start` and `Cluster.local` keep their state.
import { badOptions, checkOptions, ClusterError } from '@muster/base';
import { holdsState, movedFile, nodeId } from '@muster/base/files';
import type { JobEntry } from '@muster/worker';
import type { NodeOptions } from '../node/extensions.ts';
import { makeIgnoredDirectory } from '@muster/worker';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ownerOf } from '@muster/worker';
import type { Folder } from './default-folder.ts';
import { keptDirectory, sharedSnapshots } from './kept-directory.ts';
import type { Settings } from './settings.ts';

/** Where a node keeps its state. */
export interface State {
  readonly options: Pick<NodeOptions, 'dataDir' | 'logs' | 'snapshots' | 'temporary'>;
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

/**
 * The option `temporary` of a node that runs without the state folder, because its jobs module has declared no state or
 * the folder must not be created. `database`: names the option for a database, for the error text.
 */
export function withoutFolder(
  { path, refusal }: Folder,
  node: string,
  database: string,
): NonNullable<NodeOptions['temporary']> {
  if (refusal !== undefined)
    return { refusal: `${refusal} Queues, actors and workflows can use ${database} instead.`, filesRefusal: refusal };
  const added =
    'The jobs module has declared state only since it was reloaded. Restart this service, so that the state lasts.';
  return { refusal: added, filesDir: join(path, node) };
}

/** @throws ClusterError `bad_options` */
export function expectNotMoved(folder: string, option: string): void {
  if (existsSync(join(folder, movedFile)))
    throw badOptions(`The state in ${folder} was moved to a database. Set ${option} to it, or another dataDir.`);
}

/** A start with a database must not leave the state of the folder behind. @throws ClusterError `bad_options` */
export async function expectNothingLeft(
  folder: Folder | undefined,
  logs: NonNullable<NodeOptions['logs']>,
): Promise<void> {
  // The state of earlier tests is of no use.
  if (folder === undefined || folder.isOfTest || !holdsState(folder.path)) return;
  await (await import('@muster/actor/archive')).expectMoved(folder.path, logs);
}

/** @throws ClusterError `bad_options` for a wrong address, or without the driver */
export async function databaseState(dataDir: string, database: NonNullable<Settings['database']>): Promise<State> {
  const { loadClient, postgresRules } = await import('@muster/backends/postgres');
  const given = typeof database === 'string' ? { url: database } : { ...database, url: database.url ?? '' };
  checkOptions(given, postgresRules, { of: 'Cluster.start', within: 'database.' });
  await loadClient('option database');
  const { hash } = await import('node:crypto');
  return {
    options: { dataDir, logs: { ...given, kind: 'postgres' } },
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
  expectNotMoved(folder, 'database');
  const durable = statefulKinds(jobs).find(({ rules }) => rules.durable);
  if (durable) await (await import('@muster/backends/lmdb')).loadClient(`state of "${durable.kind}"`);
  const dataDir = join(folder, nodeId);
  await keptDirectory(folder, 1, 'the number of nodes', drainMs);
  try {
    const snapshots = await makeFolder(folder, 1);
    return { options: { dataDir, snapshots }, release: await lock(dataDir) };
  } catch (cause) {
    throw await unusable(folder, cause, 'database');
  }
}

/**
 * Prepares the folder for the nodes of `Cluster.local`, which lock their parts of it. Returns the directory of their snapshots.
 * @throws ClusterError `bad_options` if it cannot be written, is in use, or has logs of further nodes
 */
export async function folderForNodes(folder: string, count: number, drainMs: number | undefined): Promise<string> {
  await keptDirectory(folder, count, 'nodes', drainMs);
  try {
    if ((await ownerIn(folder)) !== undefined) throw new Error('The folder is in use.');
    return await makeFolder(folder, count);
  } catch (cause) {
    throw await unusable(folder, cause, 'logs');
  }
}

function makeFolder(folder: string, count: number): Promise<string> {
  for (let node = 1; node <= count; node += 1) makeIgnoredDirectory(join(folder, `n${node}`));
  makeIgnoredDirectory(join(folder, 'snapshots'));
  return sharedSnapshots(folder);
}

function ownerIn(folder: string): Promise<number | undefined> {
  return ownerOf(join(folder, nodeId));
}

/** The error for a folder that is in use or cannot be written. `option`: the option that names a database. */
async function unusable(folder: string, cause: unknown, option: string): Promise<unknown> {
  const pid = await ownerIn(folder);
  if (pid === undefined && cause instanceof ClusterError) return cause;
  const text =
    pid === undefined
      ? `The jobs module declares state, but ${folder} cannot be written (${(cause as NodeJS.ErrnoException).code}). Set dataDir to a folder that lasts, or ${option} to a database.`
      : `Another copy of this service (PID ${pid}) keeps its state in ${folder}. For several copies, set ${option} to a PostgreSQL database. Give another service its own dataDir.`;
  return new ClusterError('bad_options', `${text} Tests can set temporary: true.`, { detail: 'dataDir', cause });
}
