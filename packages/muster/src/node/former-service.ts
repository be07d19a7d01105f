// Checks for a standalone node that replaces a service of `Cluster.start`. It warns or refuses if the node would leave
// that service's state behind, or run beside its copies.
import type { Clock } from '@muster/base';
import { orUndefined, pause } from '@muster/base';
import { defaultFolder, holdsState, movedFile, nodeId } from '@muster/base/files';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ActorLogs, Actors, DirectoryEntry } from '@muster/actor/node';
import type { Extension, Log, NodeTree } from '@muster/worker';
import {
  directoryLog,
  expectMoved,
  hasPlacedActors,
  heartbeatMs,
  newestOf,
  showNodes,
  withLog,
} from '@muster/actor/node';
import { absolute } from './check-options.ts';
import type { NodeOptions } from './extensions.ts';

export function watchService(options: NodeOptions, tree: NodeTree<readonly Extension[]>, { logs }: Actors): void {
  const folder = unusedFolder(options);
  if (folder !== undefined) warnOfFolder(folder, logs, tree.log);
  if (options.logs?.kind !== 'postgres' || !hasPlacedActors(tree.executors.jobs)) return;
  const ending = new AbortController();
  void tree.ended.then(() => ending.abort());
  void keepCopiesOut(logs, tree.log, { clock: tree.agent.jobs.clock, signal: ending.signal });
}

/**
 * Refuses to start a new node until the service's state was moved to its database. The node would write there at once,
 * and then the state could no longer be moved.
 * @throws ClusterError `bad_options`
 */
export async function expectStateMoved(options: NodeOptions): Promise<void> {
  const folder = unusedFolder(options);
  if (folder === undefined || options.logs === undefined || existsSync(join(options.dataDir, 'log-store'))) return;
  await expectMoved(folder, options.logs);
}

function unusedFolder({ jobs, dataDir, isOfCommand }: NodeOptions): string | undefined {
  if (isOfCommand === true) return undefined;
  const folder = orUndefined(() => defaultFolder(absolute(jobs)));
  return folder === undefined || dataDir === join(folder, nodeId) ? undefined : folder;
}

function warnOfFolder(folder: string, logs: ActorLogs, log: Log): void {
  if (holdsState(folder)) {
    const remedy = `bring it into a database that no node has used with "muster actors move ${folder} URL" and give that as --logs, or rename it`;
    log.write('warn', `this node does not use the state of Cluster.start in ${folder}; ${remedy}`);
  } else if (!logs.isShared && existsSync(join(folder, movedFile))) {
    log.write(
      'warn',
      `the state in ${folder} was moved to a database, which this node does not use; give it as --logs`,
    );
  }
}

/**
 * Records in the database that nodes use it, so that copies of a service refuse to start, and warns of a copy that runs
 * anyway. A copy of release 0.6 does, and so does one that could not reach the database at its start.
 */
async function keepCopiesOut(logs: ActorLogs, log: Log, waits: { clock: Clock; signal: AbortSignal }): Promise<void> {
  const told = new Set<string>();
  let nodesEnd: number | undefined;
  let rollEnd: number | undefined;
  const poll = async (): Promise<void> => {
    const store = await logs.unchecked();
    nodesEnd = await showNodes(store, nodesEnd);
    const newest = await withLog(store, directoryLog, newestOf);
    const before = rollEnd;
    rollEnd = newest?.position ?? 0;
    if (newest === undefined || before === undefined || before === rollEnd) return;
    const entry = JSON.parse(Buffer.from(newest.value).toString()) as DirectoryEntry;
    if ('gone' in entry || told.has(entry.copy)) return;
    told.add(entry.copy);
    log.write(
      'warn',
      'a copy of a service runs with Cluster.start on the same database, so a handler can run there and here at once; stop all copies',
      { copyPid: entry.pid },
    );
  };
  while (!waits.signal.aborted) {
    await poll().catch(() => undefined); // The store reports its own outages.
    await pause(heartbeatMs, waits);
  }
}
