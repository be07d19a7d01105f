// A node may take over from a service of `Cluster.start`. It warns of what that service has left, and of copies that still run.
import type { Clock } from '@muster/base';
import { orUndefined, pause, retry, within } from '@muster/base';
import { defaultFolder, holdsState, movedFile, nodeId } from '@muster/base/files';
import type { LogStore } from '@muster/log';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Actors } from '../actor/agent/actors.ts';
import type { RollEntry } from '../actor/agent/copies/roll.ts';
import { rollLog } from '../actor/agent/copies/roll.ts';
import type { ActorLogs } from '../actor/agent/journal/actor-logs.ts';
import type { Stored } from '../actor/agent/journal/existing-store.ts';
import { existingStore } from '../actor/agent/journal/existing-store.ts';
import { newestOf, withLog } from '../actor/agent/journal/whole-log.ts';
import { snapshotLog } from '../actor/agent/snapshots/log-snapshots.ts';
import { hasSnapshots } from '../actor/define/actor-rules.ts';
import type { Log } from '../log/log.ts';
import type { Extension } from '../node/extension.ts';
import { bad } from '../node/options.ts';
import type { NodeTree } from '../node/tree.ts';
import { absolute } from './check-options.ts';
import type { NodeOptions } from './extensions.ts';

/** A copy renews its entry in the roll about twice in this time. */
const lookMs = 2_000;

export function warnOfService(options: NodeOptions, tree: NodeTree<readonly Extension[]>, actors: Actors): void {
  const { log } = tree;
  const { logs } = actors;
  const kinds = [...tree.executors.jobs.values()].flatMap(({ actor }) => actor?.rules ?? []);
  const ending = new AbortController();
  const waits = { clock: tree.agent.jobs.clock, signal: ending.signal };
  void tree.ended.then(() => ending.abort());
  const folder = unusedFolder(options);
  if (folder !== undefined) warnOfFolder(folder, logs, log);
  const stored = existingStore(logs, options.logs, options.defaults !== undefined);
  if (logs.isShared && !options.snapshotsInLogs && kinds.some(hasSnapshots)) {
    const wasMoved = folder !== undefined && existsSync(join(folder, movedFile));
    const patience = { ...waits, backoff: { first: lookMs, max: 60_000 }, isTemporary: () => true };
    // A store that was chosen for snapshots is never brought into the logs.
    const tell = (found: Promise<boolean>): void => {
      found.catch(() => undefined);
      if (options.snapshots === undefined) logs.hasServiceSnapshots = wasMoved ? Promise.resolve(true) : found;
    };
    const look = async (): Promise<void> => {
      const found = stored().then((store) => store !== undefined && warnOfSnapshots(store, log, wasMoved));
      // New actors wait only for the first look, and not for long.
      if (logs.hasServiceSnapshots === undefined) tell(within(found, { ...waits, ms: lookMs }, unanswered));
      await found;
      tell(found);
    };
    retry(look, patience).catch(() => undefined);
  }
  // An idle node with the released defaults lets its database sleep.
  const isAlert = (): boolean => options.defaults !== undefined || actors.all.length > 0;
  if (options.logs?.kind === 'postgres') void warnOfCopies(stored, log, { ...waits, isAlert });
}

function unanswered(): never {
  throw new Error(`no answer within ${lookMs} ms`);
}

/**
 * A new node would write to its database at once, and then the state could no longer move there.
 * @throws ClusterError `bad_options`
 */
export function expectStateMoved(options: NodeOptions): void {
  const folder = unusedFolder(options);
  if (folder === undefined || !holdsState(folder) || existsSync(join(options.dataDir, 'log-store'))) return;
  const text = `The state of Cluster.start in ${folder} is not in the database. Stop that service and run "muster actors move ${folder} $DATABASE_URL", or rename the folder.`;
  throw bad('logs', text);
}

function unusedFolder({ jobs, dataDir }: NodeOptions): string | undefined {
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

/** Returns whether they are those of a service. `wasMoved`: the state of this project has moved to a database. */
async function warnOfSnapshots(store: LogStore, log: Log, wasMoved: boolean): Promise<boolean> {
  const [names = [], rollEnd] = await Promise.all([
    store.list?.(snapshotLog('')),
    withLog(store, rollLog, (roll) => roll.end()),
  ]);
  if (names.length === 0) return false;
  log.write(
    'warn',
    'the store of --logs has snapshots of actors, which this node does not use; start it with --snapshots-in-logs or --defaults start, and without --snapshots. Snapshots that it takes until then may replace them',
  );
  return wasMoved || rollEnd > 0;
}

interface Watch {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Whether it looks although the roll has stood still. */
  readonly isAlert: () => boolean;
}

/** Nodes are not on the roll of the copies, so neither side leaves an actor to the other. */
async function warnOfCopies(stored: Stored, log: Log, watch: Watch): Promise<void> {
  const told = new Set<string>();
  /** The roll's end at the look just before. */
  let seen: number | undefined;
  let isStill = false;
  const look = async (): Promise<void> => {
    const store = await stored();
    const newest = store && (await withLog(store, rollLog, newestOf));
    const before = seen;
    seen = newest?.position ?? 0;
    isStill = seen === (before ?? 0);
    if (newest === undefined || before === undefined || isStill) return;
    const entry = JSON.parse(Buffer.from(newest.value).toString()) as RollEntry;
    if ('gone' in entry || told.has(entry.copy)) return;
    told.add(entry.copy);
    log.write(
      'warn',
      'a copy of a service runs with Cluster.start on the same database, so a handler can run there and here at once; stop all copies before nodes start',
      { copyPid: entry.pid },
    );
  };
  while (!watch.signal.aborted) {
    if (isStill && !watch.isAlert()) seen = undefined;
    else await look().catch(() => (isStill = true)); // The store reports its own outages.
    await pause(lookMs, watch);
  }
}
