import { ClusterError } from '@muster/base';
import { ownerOf } from '@muster/worker';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** The nodes of a program that has just ended are still there for a moment. They get so many looks, 50 ms apart. */
const maxLooks = 100;

/**
 * Returns the path of the directory in which `count` local nodes keep their data, when earlier nodes have left it.
 * @throws ClusterError `bad_options` if a node beyond `count` has logs there, because its actors would begin anew
 */
export async function keptDirectory(dataDir: string | URL, count: number): Promise<string> {
  const path = resolve(dataDir instanceof URL ? fileURLToPath(dataDir) : dataDir);
  // A node says what is wrong with a directory that it cannot use.
  const nodes = (await readdir(path).catch(() => [])).filter((name) => /^n[1-9]\d*$/.test(name));
  for (let look = 0; look < maxLooks; look += 1) {
    const owners = await Promise.all(nodes.map((name) => ownerOf(join(path, name))));
    if (owners.every((pid) => pid === undefined)) break;
    await sleep(50);
  }
  const holders = nodes.filter((name) => ['logs', 'log-store'].every((file) => existsSync(join(path, name, file))));
  const needed = Math.max(0, ...holders.map((name) => Number(name.slice(1))));
  if (needed <= count) return path;
  const last = join(path, `n${needed}`);
  throw new ClusterError(
    'bad_options',
    `${last} has logs of durable actors, so nodes must be at least ${needed}; got ${count}. To go on with fewer, run ` +
      `"muster actors move ${join(last, 'logs')} ${join(path, 'n1', 'logs')}", and remove ${last}.`,
  );
}
