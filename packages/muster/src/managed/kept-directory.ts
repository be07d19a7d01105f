// Prepares a data directory that local nodes reuse across runs of a program: waits for the nodes of the previous run to
// exit, checks that no node's logs would be left out, and gathers their snapshots in one folder.
import { badOptions, ClusterError, orUndefined } from '@muster/base';
import { makeDirectory } from '@muster/base/files';
import { constants } from '@muster/rexi';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir, readFile, realpath, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ownerOf } from '@muster/worker';
import { markedIn } from './marks.ts';
import { absolute } from './settings.ts';

/** How many polls, 50 ms apart, to wait for a previous node that has not marked itself as ending. */
const maxPolls = 100;
/** The time that closing a cluster may take beside its last snapshots, in ms. Reminders have half of it. */
const beyondDrainMs = 20_000;
/** The default timeout of a shutdown, which comes before that. */
const shutdownMs = 20_000;

/**
 * Returns the path of the directory in which `count` local nodes keep their data, when earlier nodes have left it. `option`: the option that sets the count.
 * @throws ClusterError `bad_options` if a node beyond `count` has logs there, because its actors would begin anew
 */
export async function keptDirectory(
  dataDir: string,
  count: number,
  option: string = 'nodes',
  drainMs: number = constants().drain,
): Promise<string> {
  const path = absolute(dataDir);
  await Promise.all((await nodesIn(path)).map((name) => whenLeft(join(path, name), drainMs)));
  const needed = await neededNodes(path);
  if (needed <= count) return path;
  const last = join(path, `n${needed}`);
  throw badOptions(
    `${last} has logs of durable actors, so ${option} must be at least ${needed}; got ${count}. To go on with fewer, run ` +
      `"muster actors move ${join(last, 'logs')} ${join(path, 'n1', 'logs')}", and remove ${last}.`,
  );
}

/**
 * Waits for the ending nodes of other clusters that may have the same store of snapshots as the one with this temporary directory.
 * @throws ClusterError `unavailable` if one outlasts a drain, since actors would begin with an outdated state
 */
export async function whenSnapshotsAreStored(temporary: string, drainMs: number): Promise<void> {
  const parent = dirname(temporary);
  const store = await storeOf(temporary);
  for (const dir of (await namesIn(parent, /^muster-local-/)).map((name) => join(parent, name))) {
    if (dir === temporary || (await storeOf(dir)) !== store) continue;
    for (let ms = 0, pid; (pid = markedIn(dir, 'ending')) !== undefined; ms += await sleep(50, 50)) {
      if (ms < drainMs + beyondDrainMs) continue;
      const text = `A node of an earlier run, with PID ${pid}, still stores its last snapshots after ${ms / 1_000} s. Try again when it has ended. If that is another program, remove ${dir}.`;
      throw new ClusterError('unavailable', text);
    }
  }
}

/** The directory of a cluster's snapshots, or else only the kind of their store, since a server has many names. */
function storeOf(temporary: string): Promise<string | undefined> {
  return readFile(join(temporary, 'snapshots.json'), 'utf8')
    .then((text) => JSON.parse(text) as { readonly kind?: string; readonly directory?: string })
    .then(({ kind, directory }) => (directory === undefined ? kind : realpath(directory).catch(() => directory)))
    .catch(() => undefined);
}

/** Waits until no node owns the directory. It gives up silently, since the next node reports who uses it. */
async function whenLeft(dir: string, drainMs: number): Promise<void> {
  for (let polls = 0; polls * 50 < shutdownMs + drainMs + beyondDrainMs; polls += 1) {
    const pid = await ownerOf(dir);
    if (pid === undefined || (polls >= maxPolls && !isEnding(dir, pid))) return;
    await sleep(50);
  }
}

/** Whether the node has marked itself as ending. See `markEndIn`. */
function isEnding(dir: string, pid: number): boolean {
  return orUndefined(() => readFileSync(join(dir, 'ending'), 'utf8')) === String(pid);
}

/** The number of the last node that has logs in the directory. */
export async function neededNodes(path: string): Promise<number> {
  const hasLogs = (name: string): boolean => ['logs', 'log-store'].every((file) => existsSync(join(path, name, file)));
  return Math.max(0, ...(await nodesIn(path)).filter(hasLogs).map((name) => Number(name.slice(1))));
}

/**
 * Returns the snapshot directory that all nodes share, since actors move to other nodes when their number changes.
 * Snapshots that an earlier build kept per node are moved there. If an actor has two, the newer one is kept.
 */
export async function sharedSnapshots(path: string): Promise<string> {
  const shared = join(path, 'snapshots');
  for (const node of await nodesIn(path)) {
    const own = join(path, node, 'snapshots');
    for (const file of await namesIn(own, /\.snapshot$/)) {
      const from = join(own, file);
      const to = join(shared, file);
      await makeDirectory(shared);
      if (existsSync(to) && statSync(to).mtimeMs > statSync(from).mtimeMs) await rm(from);
      else await rename(from, to);
    }
  }
  return shared;
}

export function nodesIn(path: string): Promise<string[]> {
  return namesIn(path, /^n[1-9]\d*$/);
}

/** The matching names in a directory. Errors are ignored, since a node reports a directory that it cannot use. */
async function namesIn(path: string, pattern: RegExp): Promise<string[]> {
  return (await readdir(path).catch(() => [])).filter((name) => pattern.test(name));
}
