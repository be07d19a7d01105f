/* oxlint-disable no-restricted-imports -- the shell of the executor processes */
// Claims a data directory for a starting node: locks it with a scratch directory, and kills the processes that earlier
// incarnations have left. Also finds the running node that owns a directory.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { isDoneWithin, systemClock } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import { ignoresSignals } from '../executor/ignore-signals.ts';
import type { Resident, TreeKiller } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';
import { markerName, reaperMarkerName } from '../reaper/markers.ts';
import { removeTree } from '../reaper/remove-tree.ts';
import { preloadsPackage } from './environment.ts';

interface CleanUpTools {
  readonly treeKiller: TreeKiller;
  /** Receives warnings. */
  readonly warn: (line: string) => void;
}

export interface IncarnationOptions extends CleanUpTools {
  readonly node: string;
  readonly dataDir: string;
  /** Options of Node for executors. */
  readonly execArgv?: readonly string[] | undefined;
}

/**
 * One lifetime of a node in its data directory. The directory is locked while the scratch directory exists and its process lives. After
 * a crash, the directory remains, and its name tells the next incarnation which processes to end.
 */
export interface Incarnation {
  /** In the environment of all its processes: `<node>/<64 random bits>`, unique to this incarnation. */
  readonly mark: string;
  /** The working directory of its executors. */
  readonly scratch: string;
  /** To be called after its scratch directory was removed. */
  readonly end: () => void;
}

/** The parts of a scratch directory's name. */
interface ScratchName extends Resident {
  readonly dir: string;
  /** PID and start time identify the agent's process until the machine reboots. */
  readonly boot: string;
}

/**
 * How long killed processes may take to end, in ms. One that hangs in the kernel does not block the start of the node.
 */
const killTimeoutMs = 5_000;

/**
 * The name of a marker file in the scratch directory: SIGHUP does not reload this node. It is written if the process
 * ignores signals, or is no `muster-worker` (only that listens for `muster:end`).
 */
const embeddedMark = 'embedded';

/** How often a node checks whether a rival for its directory has given way, 50 ms apart. */
const maxPolls = 10;

/**
 * Locks the data directory, and ends the processes of previous incarnations.
 * @throws ClusterError `bad_options` if a running node uses the directory.
 */
export async function beginIncarnation({
  node,
  dataDir,
  execArgv = [],
  ...tools
}: IncarnationOptions): Promise<Incarnation> {
  const home = resolve(dataDir);
  await checkFormat(home);
  const name = randomBytes(8).toString('hex');
  const { pid } = process;
  const start = processes.startOf(pid);
  const scratch = join(home, `executors-${pid}-${start}-${processes.boot()}-${name}`);
  const end = await processes.reside({ pid, start, name });
  try {
    await mkdir(scratch, { recursive: true, mode: 0o700 });
    if (process.listenerCount('muster:end') === 0 || ignoresSignals()) await writeFile(join(scratch, embeddedMark), '');
    const others = await endedIncarnations(dataDir, name);
    await Promise.all(others.map((trace) => cleanUp(join(home, trace.dir), trace, tools)));
    if (preloadsPackage([...execArgv, process.env['NODE_OPTIONS'] ?? ''])) await linkPackages(scratch);
  } catch (error) {
    await rm(scratch, { recursive: true, force: true }).catch(() => undefined); // The first error says more.
    end();
    throw error;
  }
  return { mark: `${node}/${name}`, scratch, end };
}

/**
 * Each node first creates its own directory, then looks for others. If two start together, at least one sees the other. If both do, the
 * one with the later name gives way, and the other one checks again.
 * @throws ClusterError `bad_options` if a running node uses the directory.
 */
async function endedIncarnations(dataDir: string, name: string): Promise<ScratchName[]> {
  for (let poll = 1; ; poll += 1) {
    const names = await readdir(resolve(dataDir));
    const others = names.flatMap(parseScratchName).filter((trace) => trace.name !== name);
    const owner = await findRunning(others);
    if (owner === undefined) return others;
    if (owner.name < name || poll === maxPolls) throw inUse(dataDir, owner);
    await pause(50);
  }
}

/**
 * Lets programs that jobs start in the scratch directory find the packages that the node finds, such as a tracer in `NODE_OPTIONS`.
 */
async function linkPackages(scratch: string): Promise<void> {
  for (let folder = process.cwd(); ; folder = dirname(folder)) {
    const packages = join(folder, 'node_modules');
    if (existsSync(packages)) return symlink(packages, join(scratch, 'node_modules'), 'junction');
    if (folder === dirname(folder)) return;
  }
}

/** Data directories of version 1 do not contain this file. */
async function checkFormat(home: string): Promise<void> {
  const version = (await readFile(join(home, 'format'), 'utf8').catch(() => '1')).trim();
  if (version === '1') return;
  const text = `The data directory ${home} has format "${version}" of a later version; this one supports format 1. Upgrade this node, or use another directory.`;
  throw new ClusterError('bad_options', text, { detail: 'dataDir' });
}

/** The PID of the node that uses a data directory. Undefined: none does. */
export async function ownerOf(dataDir: string): Promise<number | undefined> {
  return (await residentOf(dataDir))?.pid;
}

/** The node that uses a data directory, and whether it belongs to another program. Undefined: none does. */
export async function residentOf(dataDir: string): Promise<(Resident & { readonly isEmbedded: boolean }) | undefined> {
  const names = await readdir(resolve(dataDir)).catch(() => []);
  const node = await findRunning(names.flatMap(parseScratchName));
  return node && { ...node, isEmbedded: existsSync(join(dataDir, node.dir, embeddedMark)) };
}

function inUse(dataDir: string, { pid, dir }: ScratchName): ClusterError {
  return new ClusterError(
    'bad_options',
    `The data directory ${dataDir} is used by the running node with PID ${pid}. If that one is ending, wait for it; else give each node its own directory. In a copy of that node's directory, remove ${dir}.`,
    { detail: 'dataDir' },
  );
}

function parseScratchName(dir: string): ScratchName[] {
  const match = /^executors-(\d+)-(\d+)-([0-9a-f]{8})-([0-9a-f]{16})$/.exec(dir);
  if (match === null) return [];
  const [, pid = '', start = '', of = '', name = ''] = match;
  return [{ dir, pid: Number(pid), start: Number(start), boot: of, name }];
}

async function findRunning(traces: readonly ScratchName[]): Promise<ScratchName | undefined> {
  for (const trace of traces) if (trace.boot === processes.boot() && (await processes.isRunning(trace))) return trace;
  return undefined;
}

/** Ends all processes of a previous incarnation, and removes its scratch directory. */
async function cleanUp(scratch: string, { name }: ScratchName, { treeKiller, warn }: CleanUpTools): Promise<void> {
  if (!(await isDoneWithin(killAll(name, treeKiller), { ms: killTimeoutMs, clock: systemClock, holdsProcess: true })))
    return warn(`Processes of a previous node in ${scratch} do not end; the next start tries again.`);
  await removeTree(scratch).catch((error: Error) =>
    warn(`The files of a previous node in ${scratch} cannot be removed: ${error.message}. Remove them by hand.`),
  );
}

/** The reaper comes last, because it may be doing the same. */
async function killAll(incarnation: string, treeKiller: TreeKiller): Promise<void> {
  for (const variable of [markerName, reaperMarkerName]) {
    for (
      let left = processes.marked(variable, `/${incarnation}`);
      left.length > 0;
      left = processes.marked(variable, `/${incarnation}`)
    )
      await Promise.all(left.map((tree) => treeKiller.kill(tree)));
  }
}
