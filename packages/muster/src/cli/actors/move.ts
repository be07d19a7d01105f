import { ClusterError } from '@muster/base';
import { badUsage } from '@muster/base/cli';
import { many } from '@muster/base/text';
import type { LogStore } from '@muster/log';
import { LogError, openLogs } from '@muster/log';
import { isStoreFile, readStoreFile } from '@muster/store';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Action } from './action.ts';

export const move: Action = {
  words: 'FROM... TO',
  says: 'moves the logs of stopped nodes to another store',
  async run({ words }, terminal) {
    const { moveLogs } = await import('@muster/worker');
    const places: { store: LogStore; label: string }[] = [];
    try {
      for (const [at, word] of words.entries())
        places.push({ store: await openStore(word, at < words.length - 1), label: resolve(word) });
      const count = await moveLogs(places.slice(0, -1), places.at(-1) as (typeof places)[number]);
      terminal.out(`Moved the logs of ${many(count, 'actor')}. Start the nodes with --logs ${words.at(-1)}.\n`);
      return 0;
    } catch (cause) {
      throw cause instanceof LogError ? new ClusterError('unavailable', cause.message, { cause }) : cause;
    } finally {
      await Promise.allSettled(places.map(({ store }) => store.close()));
    }
  },
};

/** `word`: as for `--logs`. */
export async function openStore(word: string, isSource: boolean): Promise<LogStore> {
  const config = isStoreFile(word) ? readStoreFile('logs', word) : { kind: 'lmdb', directory: word };
  const { kind, directory } = config as { readonly kind: string; readonly directory?: unknown };
  if (kind === 'memory') throw badUsage(`${word} describes logs in memory, which end with this command.`);
  if (kind !== 'lmdb' || typeof directory !== 'string') return openLogs(config);
  if (isSource && !existsSync(join(directory, 'logs.mdb')))
    throw badUsage(`There are no logs in ${directory}. By default, a node keeps them in "logs" in its data directory.`);
  const { ownerOf } = await import('@muster/worker');
  // A node opens its logs only when it needs them.
  const pid = await ownerOf(dirname(resolve(directory)));
  if (pid !== undefined) throw badUsage(`The node of ${directory} runs as process ${pid}. Stop it first.`);
  return openLogs({ ...config, alone: true });
}
