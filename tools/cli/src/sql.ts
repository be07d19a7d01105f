// `muster sql`: runs one SELECT over the tables that the jobs module declares, and prints its rows.

import { badUsage, byteSize, defined, option, repeated, toggle, type Given } from '@muster/base/cli';
import { readInput } from '@muster/base/os';
import { many, printable } from '@muster/base/text';
import { type Cluster } from 'muster';
import { warnWithoutMap } from '@muster/coordinator';
import { localShardsFile } from './local-clusters.ts';
import { query, sql as tag, type Sql } from '@muster/sql';
import { command, milliseconds, type Terminal } from './command.ts';
import { clusterOf, serviceFlags } from './looking.ts';
import { formats } from './row-formats.ts';
import { mapIn } from './shards.ts';
import { locatedAtAnyCopy } from './whereabouts.ts';

const flags = {
  param: repeated('VALUE', 'the value of $1, then of $2 and so on: JSON, or else text', parameterOf),
  csv: toggle('prints CSV with a header'),
  json: toggle('prints one JSON object a line'),
  explain: toggle('also prints what each shard ran and sent, to standard error'),
  shards: option(
    'FILE',
    "the shard map as JSON, unless the nodes have stored one (default: that of this project's service)",
  ),
  tables: option('NAME', 'the export of the jobs module that declares the tables (default tables)'),
  'max-bytes': option('SIZE', 'how much the statement may gather (default: as the tables declare)', byteSize),
  timeout: option('MS', 'milliseconds for the statement (default: no limit)', milliseconds(1)),
  ...serviceFlags(),
};

/** `muster sql`: runs one SELECT over the declared tables, and prints its rows. */
export const sql = command({
  says: 'runs one SELECT over all shards, and prints its rows',
  about:
    'runs one SELECT over the tables that the jobs module declares, and prints its rows as a table. A terminal shows its progress, and Ctrl-C cancels it. It needs the cluster secret: the keys of observers and operators send no statement.',
  forms: {
    'muster sql STATEMENT [options]': `as in: muster sql 'SELECT count(*) FROM orders WHERE total > $1' --param 100`,
  },
  terms: { Arguments: { STATEMENT: "in DuckDB's dialect; - reads it from standard input" } },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const { csv, json, explain, tables, timeout, 'max-bytes': maxBytes } = args;
    if (csv && json) throw badUsage('--csv and --json: give one of the two.');
    const statement = statementOf(args);
    await using cluster = await withShards(args);
    using progress = progressOn(terminal);
    await using rows = query(cluster, statement, {
      ...defined({ tables, timeout, maxBytes }),
      ...(explain && { explain }),
      signal: terminal.end,
      onProgress: progress.show,
    });
    const format = formats[csv ? 'csv' : json ? 'json' : 'table'](() => rows.columns);
    for await (const batch of rows.batches()) {
      progress[Symbol.dispose]();
      terminal.out(format.add(batch));
      await terminal.drained?.();
    }
    progress[Symbol.dispose]();
    terminal.out(format.end());
    if (rows.plan) terminal.err(`${String(rows.plan).split('\n').map(printable).join('\n')}\n`);
    return 0;
  },
});

function parameterOf(text: string): unknown {
  if (/^-?[1-9]\d{15,}$/.test(text)) return BigInt(text);
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function statementOf({ words: [word, ...more], param }: Given<typeof flags>): Sql {
  if (word === undefined || more.length > 0)
    throw badUsage(`Give one statement, in quotes: muster sql 'SELECT count(*) FROM orders' (see --help).`);
  const text = tag.raw(word === '-' ? readInput() : word);
  // The text has placeholders of its own, so those of the tag go into a comment.
  return param.length === 0 ? text : tag`${text}\n-- ${tag.join(param)}`;
}

/**
 * Connects with a shard map, without which each node would count as a shard. A map that the nodes have stored replaces
 * an older one.
 */
async function withShards(given: Given<typeof flags>): Promise<Cluster> {
  const args = locatedAtAnyCopy(given);
  const file = args.shards ?? localShardsFile(args.nodes?.split(',') ?? []);
  const shards = file === undefined ? undefined : mapIn(file);
  const cluster = await clusterOf(args, { reminders: false, ...defined({ shards }) });
  warnWithoutMap(cluster, () => {
    throw badUsage('No node that is up has stored a shard map; name a file that has it with --shards.');
  });
  try {
    if (shards !== undefined) await cluster.followShards();
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/** One line, which is erased before the rows come. */
function progressOn({ err, isErrorScreen = false }: Terminal) {
  let state: 'off' | 'blank' | 'drawn' = isErrorScreen ? 'blank' : 'off';
  return {
    show: ({ done, total, bytes }: Readonly<Record<'done' | 'total' | 'bytes', number>>): void => {
      if (state === 'off') return;
      state = 'drawn';
      err(`\r${done} of ${many(total, 'shard')}, ${(bytes / 1e6).toFixed(1)} MB\u001b[K`);
    },
    [Symbol.dispose](): void {
      if (state === 'drawn') err('\r\u001b[K');
      state = 'off';
    },
  };
}
