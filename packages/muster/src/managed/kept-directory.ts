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

/** The nodes of a program that has just ended are still there for a moment. They get so many polls, 50 ms apart. */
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

/** Gives up silently, since the next node says who uses its directory. */
async function whenLeft(dir: string, drainMs: number): Promise<void> {
  for (let look = 0; look * 50 < shutdownMs + drainMs + beyondDrainMs; look += 1) {
    const pid = await ownerOf(dir);
    if (pid === undefined || (look >= maxPolls && !isEnding(dir, pid))) return;
    await sleep(50);
  }
}

/** See `markEndIn`. */
function isEnding(dir: string, pid: number): boolean {
  return orUndefined(() => readFileSync(join(dir, 'ending'), 'utf8')) === String(pid);
}

/** The number of the last node that has logs in the directory. */
export async function neededNodes(path: string): Promise<number> {
  const hasLogs = (name: string): boolean => ['logs', 'log-store'].every((file) => existsSync(join(path, name, file)));
  return Math.max(0, ...(await nodesIn(path)).filter(hasLogs).map((name) => Number(name.slice(1))));
}

/**
 * Returns the directory of snapshots that the nodes share, since actors live on other ones when their number changes. Those that an earlier
 * build has kept for each node are moved there. Of two for one actor, the later one remains.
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

/** A node says what is wrong with a directory that it cannot use. */
async function namesIn(path: string, pattern: RegExp): Promise<string[]> {
  return (await readdir(path).catch(() => [])).filter((name) => pattern.test(name));
}
