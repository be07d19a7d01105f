// `muster batches`: shows the progress of a pipeline, retries rows that were set aside, and removes partitions and
// checkpoints.

import { ClusterError, isObject, systemClock, wallClock } from '@muster/base';
import { badUsage, group, nonEmptyText, option, type Given } from '@muster/base/cli';
import { duration, many, printable, table } from '@muster/base/text';
import type { BatchError, StorageConfig } from '@muster/pipeline';
import type * as Operator from '@muster/pipeline/operator';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { command, jsonFlag, printSaid, type Said } from '../command.ts';
import { clusterOf, serviceFlags } from '../looking.ts';
import { asideLines, batchLines } from './lines.ts';
import { Subcommands, type Subcommand } from '../subcommands.ts';

const flags = {
  partition: option('NAME', 'for aside and retry: the partition of the task', nonEmptyText, 'main'),
  ...jsonFlag,
  ...group('Checkpoints', {
    checkpoints: option('STORAGE', 'lists those in a directory, or in a storage as JSON: {"kind":"redis","url":"…"}'),
    remove: option('NAME', 'removes this checkpoint'),
  }),
  ...serviceFlags(),
};

type Arguments = Given<typeof flags>;

const operator = (): Promise<typeof Operator> => import('@muster/pipeline/operator');

interface Action extends Subcommand {
  run?(link: Operator.CatalogLink, word: string, partition: string): Promise<Said>;
}

const subcommands = new Subcommands<Action>('muster batches CATALOG', {
  '': { says: "shows the catalog that has this name in cluster.actor('catalog', NAME)" },
  aside: {
    words: 'TASK',
    says: 'lists the rows that a task has set aside, with their reasons',
    flags: ['partition'],
    async run(link, task, partition) {
      const rows = await (await operator()).readSetAside(link, partition, task);
      return [rows, asideLines(rows)];
    },
  },
  retry: {
    words: 'TASK',
    says: 'gives them to the task again',
    flags: ['partition'],
    async run(link, task, partition) {
      const rows = await (await operator()).retrySetAside(link, partition, task);
      return [{ rows }, [`The task gets ${many(rows, 'row')} again.`]];
    },
  },
  remove: {
    words: 'PARTITION',
    says: 'removes a partition with its rows and tasks',
    async run(link, partition) {
      const { partitions } = await (await operator()).readStatus(link);
      if (!Object.hasOwn(partitions, partition))
        throw badUsage(`This catalog has no partition ${JSON.stringify(partition)}.`);
      const rows = partitions[partition]?.rows ?? 0;
      await link.ask({ op: 'remove', partition });
      return [
        { rows },
        [
          `Removed the partition with ${many(rows, 'row')}. A client of the catalog deletes their cells within minutes.`,
        ],
      ];
    },
  },
});

/** `muster batches`: shows the progress of a pipeline's stages, and what waits to be removed. */
export const batches = command({
  says: 'shows how far the stages of a pipeline are, retries rows, removes partitions and checkpoints',
  about: 'shows how far the stages of a pipeline are, and what waits to be removed.',
  forms: { ...subcommands.forms, 'muster batches --checkpoints STORAGE [--remove NAME]': '' },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const storage = args.checkpoints;
    try {
      printSaid(terminal, args, storage === undefined ? await ofCatalog(args) : await ofCheckpoints(storage, args));
      return 0;
    } catch (error) {
      const { name, code, detail = '', cause } = error as BatchError;
      if (name !== 'BatchError') throw error;
      if (code === 'bad_request') throw badUsage(`${printable(detail)}.`);
      throw cause instanceof ClusterError ? cause : new ClusterError('unavailable', detail, { cause: error });
    }
  },
});

async function ofCatalog(args: Arguments): Promise<Said> {
  const [name, , word = ''] = args.words;
  if (name === undefined) throw badUsage('Name one catalog, as in muster batches corpus (see --help).');
  const action = subcommands.find(args.words.slice(1), args.named);
  if (args.remove !== undefined) throw badUsage('--remove is an option of --checkpoints (see --help).');
  await using cluster = await clusterOf(args);
  const { CatalogLink, readStatus } = await operator();
  const link = CatalogLink.of(cluster.actor('catalog', name), systemClock);
  const status = await readStatus(link, { timeout: 0 }); // Says at once if the catalog is out of reach.
  return (await action.run?.(link, word, args.partition)) ?? [status, batchLines(status)];
}

async function ofCheckpoints(place: string, args: Arguments): Promise<Said> {
  if (args.words.length > 0) throw badUsage('--checkpoints needs no catalog (see --help).');
  const { openStorage, listCheckpoints, removeCheckpoint } = await operator();
  const storage = await openStorage(storageOf(place));
  try {
    const name = args.remove;
    if (name !== undefined && !(await removeCheckpoint(storage, name)))
      throw badUsage(`There is no checkpoint "${name}".`);
    if (name !== undefined) return [{ removed: name }, [`Removed the checkpoint "${name}".`]];
    const all = await listCheckpoints(storage);
    const lines = table<(typeof all)[number]>(
      [
        { head: 'CHECKPOINT', of: (one) => one.name },
        { head: 'TAKEN', of: ({ at, isDamaged }) => (isDamaged ? 'damaged' : `${duration(wallClock() - at)} ago`) },
        { head: 'BYTES', of: ({ bytes }) => bytes, right: true },
      ],
      all,
    );
    return [all, all.length === 0 ? ['No checkpoint is listed there.'] : lines];
  } finally {
    await storage.close();
  }
}

function storageOf(place: string): StorageConfig {
  if (existsSync(place)) return { kind: existsSync(join(place, 'objects.mdb')) ? 'lmdb' : 'file', directory: place };
  try {
    const config: unknown = JSON.parse(place);
    if (isObject(config)) return config as StorageConfig;
  } catch {
    // Its text may have a password, so the error does not show it.
  }
  throw badUsage('--checkpoints must be a directory that exists, or a storage as JSON (see --help).');
}
