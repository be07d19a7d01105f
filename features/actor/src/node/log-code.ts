// The kinds of log store that a node knows, and the lazy loading of their code and client libraries.

import { debuglog } from 'node:util';
import type { StorageOptions } from './options.ts';

const loaders: ReadonlyMap<string, () => Promise<unknown>> = new Map<string, () => Promise<unknown>>([
  ['lmdb', () => import('@muster/log/lmdb')],
  ['nats', () => import('@muster/log/nats')],
  ['postgres', () => import('@muster/log/postgres')],
  ['redis', () => import('@muster/log/redis')],
]);

const clients = new Map<string, () => Promise<{ loadClient(user: string): Promise<unknown> }>>([
  ['nats', () => import('@muster/backends/nats')],
  ['postgres', () => import('@muster/backends/postgres')],
  ['redis', () => import('@muster/backends/redis')],
]);

export const logKinds: readonly string[] = ['memory', ...loaders.keys()];

/** Whether a kind of log store is a server, which several nodes can use. */
export const isSharedKind = (kind: string): boolean => clients.has(kind);

/**
 * Loads the code of a kind of log store. A node may first need it when a neighbour drains for an upgrade, and then another build is
 * installed. If this fails, opening the store says why.
 */
export function loadLogCode(kind: string): void {
  void loaders
    .get(kind)?.()
    .then(() => debuglog('muster')('The node has the code of its log store.'))
    .catch(() => undefined);
}

/**
 * Loads the client of a log store's server. That blocks the thread, for seconds if the node gets little of a processor, so it must be over
 * before a reaper or a lease counts the time. @throws ClusterError `bad_options` if it is not installed; the library's error
 */
export async function loadLogClient(kind: string): Promise<void> {
  await (await clients.get(kind)?.())?.loadClient(`${kind} log`);
}

/**
 * Whether a node keeps snapshots in its shared log store: it does unless the user has chosen another place. The
 * directory that a local cluster passes to its nodes counts as such a choice only with `plainActors: 'separate'`.
 */
export function keepsSnapshotsInLogs({
  logs,
  snapshots,
  copies,
  peers,
}: StorageOptions & { readonly peers?: unknown }): boolean {
  const isOfLocalCluster = typeof snapshots === 'string' && peers instanceof Promise;
  const isChosen = snapshots !== undefined && !(isOfLocalCluster && copies?.plainActors !== 'separate');
  return isSharedKind(logs?.kind ?? '') && !isChosen;
}
