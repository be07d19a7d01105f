import { ClusterError, isObject, systemClock, wallClock } from '@muster/base';
import { badUsage } from '@muster/base/cli';
import { duration, many, printable, table } from '@muster/base/text';
import type { BatchError, StorageConfig } from '@muster/batch';
import type * as Operator from '@muster/batch/operator';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { read, type Arguments } from '../arguments.ts';
import type { Command, Terminal } from '../command.ts';
import { clusterOf, printJson } from '../looking.ts';
import { asideLines, batchLines } from './lines.ts';

/** What to print: as JSON, and for people. */
type Said = readonly [json: unknown, lines: readonly string[]];

const operator = (): Promise<typeof Operator> => import('@muster/batch/operator');

const actions: Readonly<
  Record<string, (link: Operator.CatalogLink, word: string, partition: string) => Promise<Said>>
> = {
  async aside(link, task, partition) {
    const rows = await (await operator()).readSetAside(link, partition, task);
    return [rows, asideLines(rows)];
  },
  async retry(link, task, partition) {
    const rows = await (await operator()).retrySetAside(link, partition, task);
    return [{ rows }, [`The task gets ${many(rows, 'row')} again.`]];
  },
  async remove(link, partition) {
    const { partitions } = await (await operator()).readStatus(link);
    if (!Object.hasOwn(partitions, partition))
      throw badUsage(`This catalog has no partition ${JSON.stringify(partition)}.`);
    const rows = partitions[partition]?.rows ?? 0;
    await link.ask({ op: 'remove', partition });
    return [
      { rows },
      [`Removed the partition with ${many(rows, 'row')}. A client of the catalog deletes their cells within minutes.`],
    ];
  },
};

export const batches: Command = {
  says: 'shows how far the stages of a pipeline are, retries rows, removes partitions and checkpoints',
  usage: `muster batches: shows how far the stages of a pipeline are, and what waits to be removed.

  muster batches CATALOG --nodes A,B --secret FILE
  muster batches CATALOG aside TASK --nodes A,B --secret FILE [--partition NAME]
  muster batches CATALOG retry TASK --nodes A,B --secret FILE [--partition NAME]
  muster batches CATALOG remove PARTITION --nodes A,B --secret FILE
  muster batches --checkpoints STORAGE [--remove NAME]

  CATALOG              the name in cluster.actor('catalog', NAME)
  aside                lists the rows that a task has set aside, with their reasons
  retry                gives them to the task again
  remove               removes a partition with its rows and tasks

  --nodes A,B          addresses of nodes that have the catalog in their jobs module
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --partition NAME     default: main
  --checkpoints STORAGE  lists the checkpoints in a directory, or in a storage as JSON: {"kind":"redis","url":"…"}
  --remove NAME        removes this checkpoint
  --json               as one JSON document
  --help`,
  async run(argv, terminal) {
    const texts = { nodes: 'text', secret: 'text', partition: 'text', checkpoints: 'text', remove: 'text' } as const;
    const args = read(argv, { ...texts, json: 'switch', help: 'switch' }, 'words');
    const storage = args.text('checkpoints');
    try {
      print(terminal, args, storage === undefined ? await ofCatalog(args) : await ofCheckpoints(storage, args));
      return 0;
    } catch (error) {
      const { name, code, detail = '', cause } = error as BatchError;
      if (name !== 'BatchError') throw error;
      if (code === 'bad_request') throw badUsage(`${printable(detail)}.`);
      throw cause instanceof ClusterError ? cause : new ClusterError('unavailable', detail, { cause: error });
    }
  },
};

function print(terminal: Terminal, args: Arguments, [json, lines]: Said): void {
  if (args.is('json')) printJson(terminal, json);
  else terminal.out(`${lines.join('\n')}\n`);
}

async function ofCatalog(args: Arguments): Promise<Said> {
  const [name, verb, word, ...more] = args.words;
  const action = verb !== undefined && Object.hasOwn(actions, verb) ? actions[verb] : undefined;
  if (name === undefined || (verb !== undefined && action === undefined))
    throw badUsage('Name one catalog, as in muster batches corpus. Behind it may be aside, retry or remove.');
  if (action !== undefined && (word === undefined || more.length > 0))
    throw badUsage(
      `Write it as: muster batches CATALOG ${verb} ${verb === 'remove' ? 'PARTITION' : 'TASK'} (see --help).`,
    );
  if (args.text('remove') !== undefined) throw badUsage('--remove is an option of --checkpoints (see --help).');
  if (args.text('partition') !== undefined && verb !== 'aside' && verb !== 'retry')
    throw badUsage('--partition is an option of aside and retry (see --help).');
  await using cluster = await clusterOf(args, { reminders: false });
  const { CatalogLink, readStatus } = await operator();
  const link = CatalogLink.of(cluster.actor('catalog', name), systemClock);
  const status = await readStatus(link, { timeout: 0 }); // Says at once if the catalog is out of reach.
  if (action === undefined) return [status, batchLines(status)];
  return await action(link, word as string, args.text('partition') ?? 'main');
}

async function ofCheckpoints(place: string, args: Arguments): Promise<Said> {
  if (args.words.length > 0) throw badUsage('--checkpoints needs no catalog (see --help).');
  const { openStorage, listCheckpoints, removeCheckpoint } = await operator();
  const storage = await openStorage(storageOf(place));
  try {
    const name = args.text('remove');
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
