/** Finds the nodes of a run: those of a cluster, or one on this machine that lives as long as the command. */
import { badUsage, group, option, type Given } from '@muster/base/cli';
import { isMissingInProduction } from '@muster/base/files';
import { printable } from '@muster/base/text';
import type { Cluster } from 'muster';
import { connect } from 'muster';
import { ClusterError, isObject, systemClock } from '@muster/base';
import { randomBytes, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Terminal } from '../command.ts';
import { clusterOf, followStoredMap, serviceFlags } from '../looking.ts';
import { InProcessNodes, inScratch, Lifecycle, nodeLog, settingsOf } from 'muster/internal';
import { ownerOf } from '@muster/worker';

/** The flags that say where the runs are. */
export const nodeFlags = {
  ...serviceFlags('a node on this machine while the command runs'),
  ...group('Nodes', { data: option('DIR', 'where the node on this machine keeps runs (default .muster)') }),
};

export type NodeFlags = Given<typeof nodeFlags>;

export const placeOptions = Object.keys(nodeFlags) as (keyof typeof nodeFlags)[];

/** The same arguments with absolute paths, which hold in any directory. */
export function withPlaces<Line extends NodeFlags>(args: Line): Line {
  const placed: Record<string, unknown> = { ...args, data: args.data ?? (args.nodes ? undefined : '.muster') };
  for (const [name, { value }] of Object.entries(nodeFlags)) {
    const path = placed[name];
    if ((value === 'FILE' || value === 'DIR') && typeof path === 'string' && path !== '-') placed[name] = resolve(path);
  }
  return placed as Line;
}

/** The listed options that were given, as command-line arguments. */
export function wordsOf<Name extends string>(
  args: Record<NoInfer<Name>, string | undefined>,
  names: readonly Name[],
): string[] {
  return names.flatMap((name) => {
    const text = args[name];
    if (text === undefined) return [];
    return text.length > 1 && text.startsWith('-') ? [`--${name}=${text}`] : [`--${name}`, text];
  });
}

/** Written while a command has a node on this machine, so that other commands find it. */
interface Found {
  readonly pid: number;
  readonly address: string;
  readonly secret: string;
  /** The command only reads runs, and ends soon. */
  readonly isBrief?: boolean;
}

/** The settings that a local node needs to run workflow steps. */
export interface Checkpoints {
  readonly module: string;
  /** Where relative paths begin. */
  readonly directory: string;
}

/** Milliseconds that a command waits for another one that starts, ends or only reads, and between two polls. */
const timeoutMs = 30_000;
const pollMs = 100;

/**
 * Connects to the nodes for as long as `work` takes. Without `jobs`, runs can only be read, which may use the node of
 * another command. If that command ends first, `work` starts again.
 * @throws ClusterError
 */
export async function withNodes<T>(
  args: NodeFlags,
  jobs: Checkpoints | undefined,
  terminal: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  try {
    return await onNodes(args, jobs, terminal, work);
  } catch (error) {
    const { EngineError } = await import('@muster/workflow');
    // Commands print errors of the cluster as a sentence.
    if (!(error instanceof EngineError)) throw error;
    const code = error.code === 'bad_options' || error.code === 'unknown_run' ? 'bad_options' : 'unavailable';
    throw new ClusterError(code, error.message, { cause: error });
  }
}

async function onNodes<T>(
  args: NodeFlags,
  jobs: Checkpoints | undefined,
  terminal: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  if (args.nodes !== undefined) {
    await using cluster = await clusterOf(args, {});
    followStoredMap(cluster, terminal);
    return await work(cluster);
  }
  const dir = inScratch(args.data ?? '.muster');
  if (jobs === undefined && !existsSync(dir))
    throw badUsage(`There are no runs in ${dir}; name the place with --data, or the nodes with --nodes.`);
  if (dir === resolve('.muster') && isMissingInProduction(dir))
    throw badUsage(
      `With NODE_ENV=production, Muster does not create ${dir}, since a deploy would leave it behind. Create it, or name a folder that lasts with --data.`,
    );
  for (let began = systemClock.now(); ; await sleep(pollMs)) {
    const pid = await ownerOf(nodeIn(dir));
    const found = find(dir, pid);
    const isLate = systemClock.now() - began > timeoutMs || terminal.end.aborted;
    if (pid !== undefined && (isLate || (jobs !== undefined && found !== undefined && found.isBrief !== true)))
      throw badUsage(
        `--data ${dir}: another command (process ${pid}) runs its node there; wait for it, or name another directory.`,
      );
    let done: Done<T>;
    if (pid === undefined) done = await alone(dir, jobs, terminal, work);
    else if (jobs === undefined && found !== undefined) {
      done = await onSharedNode(dir, found, work);
      began = systemClock.now();
    }
    if (done !== undefined) return done.value;
  }
}

/** Undefined: another command came in between. */
type Done<T> = { readonly value: T } | undefined;

async function onSharedNode<T>(dir: string, found: Found, work: (cluster: Cluster) => Promise<T>): Promise<Done<T>> {
  const isThere = async (): Promise<boolean> => find(dir, await ownerOf(nodeIn(dir)))?.secret === found.secret;
  const over = new AbortController();
  try {
    await using cluster = await connect({ nodes: [found.address], secret: found.secret });
    // Requests would wait for the node to come back.
    const closeWithNode = async (): Promise<void> => {
      while (await isThere()) await sleep(pollMs, undefined, { signal: over.signal });
      await cluster.close();
    };
    closeWithNode().catch(() => undefined);
    return { value: await work(cluster) };
  } catch (error) {
    if (await isThere()) throw error;
    return undefined;
  } finally {
    over.abort();
  }
}

async function alone<T>(
  dir: string,
  jobs: Checkpoints | undefined,
  { err }: Terminal,
  work: (cluster: Cluster) => Promise<T>,
): Promise<Done<T>> {
  const nodes = new InProcessNodes();
  const lifecycle = new Lifecycle({ nodes, savesAtClose: true });
  const log = nodeLog('warn', (_, message, { why, actor, cause }) => {
    // The owners of runs end with the connection, which the node would report as crashes. Other actors may still lose state.
    if (lifecycle.ending.aborted && (typeof actor !== 'string' || actor.startsWith('runs/'))) return;
    const parts = [message, actor, why ?? cause].filter((part) => typeof part === 'string');
    err(`muster: ${printable(parts.join(': '))}\n`);
  });
  const secret = randomBytes(32).toString('hex');
  makeOwn(dir);
  const settings = settingsOf(
    // A command that only reads needs the first executor, and no other.
    jobs === undefined ? { spares: 0 } : { jobs: jobs.module, directory: jobs.directory },
    { jobs: import.meta.resolve('@muster/workflow/jobs'), directory: dir, keepsStdout: true },
  );
  const place = {
    id: 'local',
    listen: 'ws://127.0.0.1:0',
    peers: 'none',
    secret,
    dataDir: nodeIn(dir),
    log,
    savesAtClose: true,
    isOfCommand: true,
  };
  const node = await nodes.start(settings, place).catch(async (error: unknown) => {
    if (!(error instanceof ClusterError && error.text.includes('is used by the running node'))) throw error;
    // Two commands that start together may both give way.
    await sleep(randomInt(3 * pollMs));
  });
  if (node === undefined) return undefined;
  // Other commands would report the end as an error.
  lifecycle.ending.addEventListener('abort', () => rmSync(fileIn(dir), { force: true }));
  try {
    // oxlint-disable-next-line no-restricted-globals -- other commands look whether this one lives
    const facts: Found = { pid: process.pid, address: node.address, secret, isBrief: jobs === undefined };
    writeFileSync(fileIn(dir), JSON.stringify(facts), { mode: 0o600 });
    await using cluster = await connect({ nodes: [node.address], secret, seams: lifecycle.seams() });
    return { value: await work(cluster) };
  } finally {
    await lifecycle.close();
  }
}

/**
 * Creates the data directory, and has Git ignore it, since a checkpoint may commit, stash or publish the whole project.
 * A directory that existed is not ignored, unless it is `.muster`: it may have files of the user.
 */
function makeOwn(dir: string): void {
  const isOwn = mkdirSync(dir, { recursive: true, mode: 0o700 }) !== undefined || basename(dir) === '.muster';
  const ignored = join(dir, '.gitignore');
  if (isOwn && !existsSync(ignored)) writeFileSync(ignored, '*\n');
}

/**
 * Reads the file of the command that runs the node. `pid`: the directory's owner. The file may be that of a killed
 * command, even one with the same PID.
 */
function find(dir: string, pid: number | undefined): Found | undefined {
  try {
    const facts: unknown = JSON.parse(readFileSync(fileIn(dir), 'utf8'));
    if (!isObject(facts)) return undefined;
    const found = facts as Found;
    return found.pid === pid ? found : undefined;
  } catch {
    return undefined;
  }
}

function nodeIn(dir: string): string {
  return join(dir, 'node');
}

function fileIn(dir: string): string {
  return join(dir, 'node.json');
}
