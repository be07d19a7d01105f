/* oxlint-disable no-restricted-globals -- this shell reads what a sweep has put into the environment */
// Adapts `Cluster.start` and `Cluster.local` to a sweep: a run of `muster chaos`, which tests a service with faults. It
// moves state to scratch places, and lets the sweep watch or start the nodes. The sweep sets these variables:
//
//   MUSTER_CHAOS_DATA      always: the scratch folder, which stands for the root of all folders with state
//   MUSTER_CHAOS_BEGAN     always: when the sweep began, for the inbox of a queue
//   MUSTER_CHAOS_DATABASE  the PostgreSQL that the command was given, and how the names of its schemas begin
//   MUSTER_CHAOS_TAP       the module that shows the sweep a node inside the service
//   MUSTER_CHAOS           the sweep starts the nodes, or does not know the service yet
import { badOptions, defined, holdProcess } from '@muster/base';
import { replaceFile } from '@muster/base/files';
import { connect } from '../cluster/connect.ts';
import { type Cluster } from '../cluster/cluster.ts';
import { type NodeOwner } from '@muster/coordinator';
import type { Transport } from '@muster/rexi';
import type { NodeOptions } from '../node/extensions.ts';
import type { WorkerNode } from '../node/start.ts';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Settings } from './settings.ts';
import { inScratch, otherReaders, storeFiles, toConnectOptions, toFlags } from './settings.ts';

/** How a sweep watches a node inside the service, and halts it. `inside-main.ts` of the testkit has the other side. */
export interface Tap {
  /** The environment of jobs. */
  variablesOf(variables: NodeJS.ProcessEnv | undefined): NodeJS.ProcessEnv;
  transportOf(transport: Transport): Transport;
  readonly note: NonNullable<NodeOptions['note']>;
  started(node: WorkerNode, secretFile: string): void;
}

/** Why the nodes of a sweep cannot honour a setting, by its reader in `otherReaders`. */
const obstacles: Readonly<Record<string, string>> = {
  log: 'its nodes write their own log',
  state: 'it keeps state in a place of its own',
  copies: 'the copies that it runs are all alike',
};

/** Gives each store a scratch place that follows from the real one. So a restart finds what it would find in production, and no more. */
export async function withScratchStores(settings: Settings): Promise<Settings> {
  const { database, logs, snapshots, ...rest } = settings;
  const schema = database && schemaFor(database);
  const stores = defined({
    database: schema || undefined,
    dataDir: database && !schema ? folderFor(database) : undefined,
    logs: logs && (await scratchLogs(logs)),
    snapshots: typeof snapshots === 'object' ? scratchStore(snapshots, 'file') : undefined,
  });
  // No other copy would do the service's work. A command must leave it to the service, where the faults are.
  const isCommand = !process.env['MUSTER_CHAOS_TAP'] && !process.env['MUSTER_CHAOS'];
  return { ...rest, ...stores, work: schema && isCommand ? rest.work : undefined };
}

/** A project with its logs on a server need not have `lmdb`. Then nothing can stand for that server. */
async function scratchLogs(logs: NonNullable<Settings['logs']>): Promise<Settings['logs']> {
  const scratch = scratchStore(logs, 'lmdb');
  if (scratch.kind === logs.kind) return scratch;
  const { loadClient } = await import('@muster/backends/lmdb');
  return (await loadClient('sweep').catch(() => undefined)) ? scratch : logs;
}

/** `kind`: the store in a folder that stands for a server. */
function scratchStore<Store extends { readonly kind: string }>(store: Store, kind: string): Store {
  if (store.kind === 'memory') return store;
  if ('directory' in store) return { ...store, directory: inScratch(String(store.directory)) };
  const schema = store.kind === 'postgres' && schemaFor(store);
  return (schema ? { kind: store.kind, ...schema } : { kind, directory: folderFor([kind, store]) }) as never;
}

function schemaFor(place: unknown): { url: string; schema: string } | undefined {
  const given = process.env['MUSTER_CHAOS_DATABASE'];
  if (!given) return undefined;
  const { url, prefix } = JSON.parse(given) as { url: string; prefix: string };
  return { url, schema: prefix + digestOf(place) };
}

function folderFor(place: unknown): string {
  return inScratch(`/${digestOf(place)}`);
}

function digestOf(place: unknown): string {
  return createHash('sha256').update(JSON.stringify(place)).digest('hex').slice(0, 8);
}

/**
 * Loads the sweep's `Tap`, if there is one. It is required by path, so that no bundler or tracer includes the testkit.
 */
export function tapOfSweep(): Promise<Tap> | undefined {
  const file = process.env['MUSTER_CHAOS_TAP'];
  if (!file) return undefined;
  return (process.getBuiltinModule('node:module').createRequire(file)(file) as () => Promise<Tap>)();
}

/**
 * Replaces `Cluster.start` and `Cluster.local` while a service runs under `muster chaos`. The first run of the service
 * only describes its nodes in the sweep's directory, and waits to be replaced. Later runs connect to the nodes that
 * the sweep has started. `embedded`: the handle's behaviour if it stands for that of `Cluster.start`.
 */
export async function connectUnderChaos<Jobs>(
  dir: string,
  settings: Settings,
  embedded?: NodeOwner,
): Promise<Cluster<Jobs>> {
  const file = join(dir, 'local.json');
  const wanted = { jobs: resolve(settings.jobs), nodes: settings.nodes ?? 1 };
  if (existsSync(file)) {
    const { jobs, nodes } = JSON.parse(readFileSync(file, 'utf8')) as typeof wanted;
    if (jobs !== wanted.jobs || nodes !== wanted.nodes)
      throw badOptions(
        `muster chaos tests one cluster, and has started ${nodes} nodes for ${jobs}; got ${wanted.nodes} for ${wanted.jobs}.`,
      );
    return connect<Jobs>({ ...toConnectOptions(settings), minNodes: nodes, seams: { nodeOwner: embedded ?? {} } });
  }
  const scratch = await withScratchStores(settings);
  for (const [name, text] of storeFiles(scratch)) await replaceFile(join(dir, name), text);
  const args = await toFlags(settings, dir);
  // Jobs see what the service has added to its environment, as with dotenv.
  const env = {
    ...settings.variables,
    MUSTER_CHAOS: undefined,
    MUSTER_NODES: undefined,
    MUSTER_SECRET_FILE: undefined,
  };
  const warnings = settings.chosen.flatMap((name) => {
    const why = obstacles[otherReaders[name as keyof typeof otherReaders]];
    return why === undefined ? [] : `Warning: the sweep does not use the option ${name}, since ${why}.`;
  });
  const logs = scratch.logs === settings.logs ? undefined : settings.logs;
  if (!logs && settings.logs && settings.logs.kind !== 'memory')
    warnings.push('Warning: the sweep uses the real server of logs. Install lmdb, so that a folder can stand for it.');
  const servers = [settings.database && { kind: 'postgres' }, logs, settings.snapshots].flatMap((store) =>
    typeof store === 'object' && store.kind !== 'memory' && !('directory' in store) ? store.kind : [],
  );
  const isEmbedded = embedded !== undefined;
  await replaceFile(file, JSON.stringify({ ...wanted, args, env, warnings, servers, isEmbedded }));
  return new Promise(() => void holdProcess());
}
