// Sets up a node's actors at its start: chooses the stores for logs and snapshots from the node's options, and refuses
// setups in which one actor could run twice.

import type { PostgresOptions } from '@muster/backends/postgres';
import { badOptions, wallClock } from '@muster/base';
import { secretBytes } from '@muster/rexi';
import { StoreError } from '@muster/store';
import { join } from 'node:path';
import type { JobEntry, Log, NodeParts } from '@muster/worker/extension';
import { ofOption, type BaseNodeOptions } from '@muster/worker/extension';
import { hasSnapshots, keepsState } from '../define/actor-rules.ts';
import { isSharedKind, keepsSnapshotsInLogs } from '../log-code.ts';
import type { StorageOptions } from '../options.ts';
import type { ActorsHost, ActorsOptions } from './actors-options.ts';
import { Actors } from './actors.ts';
import { ActorLogs } from './journal/actor-logs.ts';
import { fileMemory } from './journal/store-memory.ts';
import { FileCopies } from './snapshots/file-copies.ts';
import { HoldersFile } from './snapshots/holders-file.ts';
import { LogSnapshots } from './snapshots/log-snapshots.ts';
import { withPins } from './snapshots/pinned.ts';
import type { Snapshots } from './snapshots/snapshots.ts';
import { StoreSnapshots } from './snapshots/store-snapshots.ts';

type Options = BaseNodeOptions & StorageOptions;

const replaced =
  'this node and the log store had different snapshots of an actor; to use the other one, stop the node and copy this file to HASH.snapshot';

/** Makes the actors of a node, with the stores that its options name. @throws ClusterError `bad_options` */
export async function openActors(node: Options, host: ActorsHost, parts: NodeParts): Promise<Actors> {
  const { id, dataDir, temporary } = node;
  const onDisk = { kind: 'lmdb', directory: join(dataDir, 'logs'), alone: true };
  const config = node.logs ?? (temporary === undefined ? onDisk : { kind: 'memory' });
  const logs = new ActorLogs(id, config, { memory: fileMemory(dataDir, config), entropy: parts.entropy });
  const checked = expectSafeServer(node, logs, host).then(() => expectOneOwner(node, logs, host));
  await checked.catch(async (error: unknown) => {
    await logs.close();
    throw error;
  });
  const own = await openSnapshots(node, logs, parts.log);
  const snapshotsInLogs = own instanceof LogSnapshots;
  const snapshots = node.snapshots === undefined ? own : withPins(own, id);
  const options = { ...host, wallClock, logs, snapshots, snapshotsInLogs };
  return (await actorsOfCopy(node, options, parts)) ?? new Actors(options);
}

/** Whether a module has actors other than queues, which find their one owner through a lease on any node. */
export function hasPlacedActors(jobs: ReadonlyMap<string, JobEntry>): boolean {
  return [...jobs.values()].some(({ actor }) => actor !== undefined && actor.rules.claimMs === undefined);
}

/** Stops a deployment whose actors and queues would all fail. @throws ClusterError `bad_options` */
async function expectSafeServer(node: Options, logs: ActorLogs, { clock, executors }: ActorsHost): Promise<void> {
  const needsLogs = [...executors.jobs.values()].some(({ actor }) => actor && keepsState(actor.rules));
  if (!needsLogs || (node.logs?.kind !== 'redis' && node.logs?.kind !== 'nats')) return;
  const { unlessAway } = await import('./copies/database-conflicts.ts');
  const refusal = (await unlessAway(logs.unchecked(), clock))?.refusal;
  if (refusal !== undefined) throw badOptions(`The store of logs cannot be used: ${refusal}.`);
}

/** Whether the node belongs to a copy of a service, whose actors are in a shared store that carries no messages between copies. */
function mustBeSoleCopy({ logs, copies }: Options, jobs: ReadonlyMap<string, JobEntry>): boolean {
  const kind = logs?.kind ?? '';
  return copies !== undefined && isSharedKind(kind) && kind !== 'postgres' && hasPlacedActors(jobs);
}

/** The name that the nodes of a local cluster share. Each such cluster has a secret of its own. */
async function localCopyOf({ secret }: Options): Promise<string> {
  const { createHmac } = await import('node:crypto');
  return createHmac('sha256', secretBytes(secret)).update('copy').digest('hex').slice(0, 24);
}

/** Refuses a setup in which one name would have two actors or queues. @throws ClusterError `bad_options` */
async function expectOneOwner(node: Options, logs: ActorLogs, { clock, executors }: ActorsHost): Promise<void> {
  const roles = [...executors.jobs.values()].flatMap(({ actor }) => actor ?? []);
  if (mustBeSoleCopy(node, executors.jobs)) {
    const { expectSoleCopy, showSoleCopy } = await import('./copies/sole-copy.ts');
    const copy = await localCopyOf(node);
    await expectSoleCopy(logs.unchecked(), copy, clock);
    void showSoleCopy(() => logs.unchecked(), copy, { clock, signal: logs.closing });
    return;
  }
  if (node.logs?.kind !== 'postgres' || roles.length === 0) return;
  const { expectNoCopies, expectNoNodes } = await import('./copies/database-conflicts.ts');
  const isPlaced = hasPlacedActors(executors.jobs);
  if (node.copies === undefined) return isPlaced ? expectNoCopies(logs.unchecked(), clock) : undefined;
  const rival = node.copies.plainActors === 'separate' && roles.find(({ rules }) => hasSnapshots(rules));
  if (rival && keepsSnapshotsInLogs(node))
    throw badOptions(
      `With plainActors: 'separate', the copies of this service would overwrite each other's snapshots of "${rival.kind}". Leave that option out, or give the kind durable: true.`,
    );
  const { expectRelay } = await import('./copies/relay.ts');
  const database = node.logs as unknown as PostgresOptions;
  await Promise.all([expectRelay(database, clock), isPlaced && expectNoNodes(logs.unchecked(), clock)]);
}

/**
 * Chooses the store for snapshots. A node can serve without a store for snapshots. Only actors need it, and each of
 * them tries to connect again.
 */
async function openSnapshots(node: Options, logs: ActorLogs, log: Log): Promise<Snapshots> {
  const { id, snapshots } = node;
  if (typeof snapshots !== 'object') {
    const files = snapshots ? new FileCopies(snapshots) : onOwnDisk(node);
    if (!keepsSnapshotsInLogs(node)) return files;
    const onReplaced = (file: string): void => log.write('warn', replaced, { file });
    const inLogs = new LogSnapshots(() => logs.store(), files, { node: id, onReplaced });
    // Copies the snapshot files to the log store, or they would be lost with this node. If that fails, each is copied
    // at its next use.
    inLogs.ids().catch(() => undefined);
    return inLogs;
  }
  const store = new StoreSnapshots(snapshots);
  await store.open().catch((error: unknown) => {
    if (!(error instanceof StoreError)) throw ofOption('snapshots', error);
    log.write('warn', 'the store of snapshots cannot be reached', { why: error.message });
  });
  return store;
}

function onOwnDisk({ id, dataDir, peers }: Options): FileCopies {
  const dir = join(dataDir, 'snapshots');
  // The service of a local cluster knows all its nodes.
  const holders = peers instanceof Promise ? undefined : new HoldersFile(join(dir, 'holders.json'), id);
  return new FileCopies(dir, `node ${id}`, holders);
}

/** Makes the actors of a node whose log store another copy of its service may use. Undefined: none can. */
async function actorsOfCopy(node: Options, options: ActorsOptions, parts: NodeParts): Promise<Actors | undefined> {
  const { peers, logs, copies, constants } = node;
  const isLocal = peers instanceof Promise;
  if (logs === undefined || peers === undefined) return undefined;
  const isListed = !isLocal && peers !== 'none' && peers.length > 0;
  // A real node's directory is its own.
  if (logs.kind === 'memory' || (logs.kind === 'lmdb' && !isLocal)) return undefined;
  const { CopyActors } = await import('./copies/copy-actors.ts');
  const address = Buffer.from(parts.entropy.bytes(12)).toString('hex');
  // Nodes with a list of peers are one copy, also while their list or secret changes.
  const copy = isLocal ? await localCopyOf(node) : address;
  const database = logs.kind === 'postgres' ? (logs as unknown as PostgresOptions) : undefined;
  const choices = database && copies && { ...copies, constants };
  return new CopyActors({
    ...options,
    copy: isListed ? 'listed' : copy,
    address,
    keyring: parts.keyring,
    database,
    choices,
    isContested: !isListed,
  });
}
