import { ClusterError } from '@muster/base';
import { badUsage, isPostgresUrl, logsPlace, logStoreAt } from '@muster/base/cli';
import { movedFile } from '@muster/base/files';
import { many } from '@muster/base/text';
import type { LogStore } from '@muster/log';
import { LogError, openLogs } from '@muster/log';
import { isStoreFile, readStoreFile } from '@muster/store';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { movePageSecret, nodesIn, sharedSnapshots } from 'muster/internal';
import { ownerOf } from '@muster/worker';
import type { Action } from './action.ts';

/** `muster actors move`: moves the logs of actors to another store. */
export const move: Action = {
  words: 'FROM... TO',
  says: 'moves the logs of stopped nodes, or the dataDir of a stopped service, to another store',
  async run({ words }, terminal) {
    const { moveLogs, moveSnapshots } = await import('@muster/actor/archive');
    const [from, to = ''] = [words.slice(0, -1), words.at(-1)];
    const services = from.filter((word) => existsSync(join(word, 'n1')) && !existsSync(join(word, 'logs.mdb')));
    const sources = await Promise.all(from.map(async (word) => (services.includes(word) ? logsOfService(word) : word)));
    const places: { store: LogStore; label: string }[] = [];
    try {
      for (const word of sources.flat()) places.push({ store: await openStore(word, true), label: labelOf(word) });
      const target = { store: await openStore(to, false), label: labelOf(to) };
      places.push(target);
      if (services.length > 0 && target.store.reach !== 'network')
        throw badUsage(`The dataDir of a service can move only to a server, such as PostgreSQL; ${to} is none.`);
      const count = await moveLogs(places.slice(0, -1), target);
      for (const folder of services) {
        terminal.out(`Moved ${many(await moveSnapshots(await sharedSnapshots(folder), target.store), 'snapshot')}.\n`);
        await movePageSecret(folder, target.store);
        writeFileSync(join(folder, movedFile), '');
      }
      const nodes = `nodes with --logs ${shownStore(to)}`;
      const next = services.length > 0 ? `Start the service with that database, or ${nodes}` : `Start the ${nodes}`;
      terminal.out(`Moved the logs of ${many(count, 'actor')}. ${next}.\n`);
      return 0;
    } catch (cause) {
      throw cause instanceof LogError ? new ClusterError('unavailable', cause.message, { cause }) : cause;
    } finally {
      await Promise.allSettled(places.map(({ store }) => store.close()));
    }
  },
};

/**
 * A store's name for output. A URL is shown without its password, which may be before its host or among its parameters.
 */
export function shownStore(word: string): string {
  if (!isPostgresUrl(word)) return word;
  const url = URL.parse(word);
  return url === null ? 'postgres://…' : `${url.protocol}//${url.host}${url.pathname}`;
}

/** The note about the new store that stays in the old one. */
function labelOf(word: string): string {
  return isPostgresUrl(word) ? shownStore(word) : resolve(word);
}

/** Opens a log store. `word`: as for `--logs`. */
export async function openStore(word: string, isSource: boolean): Promise<LogStore> {
  const config = isStoreFile(logsPlace(word, 'logs')) ? readStoreFile('logs', word) : logStoreAt(word);
  const { kind, directory } = config as { readonly kind: string; readonly directory?: unknown };
  if (kind === 'memory') throw badUsage(`${word} describes logs in memory, which end with this command.`);
  // A move seals its source, and is the way to leave a server that could lose data.
  if (isSource && (kind === 'redis' || kind === 'nats')) return openLogs({ ...config, trustServer: true });
  if (kind !== 'lmdb' || typeof directory !== 'string') return openLogs(config);
  if (isSource && !existsSync(join(directory, 'logs.mdb')))
    throw badUsage(`There are no logs in ${directory}. By default, a node keeps them in "logs" in its data directory.`);
  await expectStopped(dirname(resolve(directory)), directory);
  return openLogs({ ...config, alone: true });
}

async function logsOfService(dataDir: string): Promise<string[]> {
  const nodes = (await nodesIn(dataDir)).map((name) => resolve(dataDir, name));
  for (const node of nodes) await expectStopped(node, dataDir);
  return nodes.map((node) => join(node, 'logs')).filter((logs) => existsSync(join(logs, 'logs.mdb')));
}

/**
 * Throws if the node runs. The store's lock would not show that, since a node opens its logs only when it needs them.
 */
async function expectStopped(dataDir: string, named: string): Promise<void> {
  const pid = await ownerOf(dataDir);
  if (pid !== undefined) throw badUsage(`The node of ${named} runs as process ${pid}. Stop it first.`);
}
