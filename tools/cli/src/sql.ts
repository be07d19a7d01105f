// `muster sql`: runs one SELECT over the tables that the jobs module declares, and prints or writes its rows.

import {
  badUsage,
  byteSize,
  commaList,
  defined,
  nonEmptyText,
  option,
  repeated,
  toggle,
  type Given,
} from '@muster/base/cli';
import { readInput } from '@muster/base/os';
import { many, printable } from '@muster/base/text';
import { type Cluster } from 'muster';
import { warnWithoutMap } from '@muster/coordinator';
import { localShardsFile } from './local-clusters.ts';
import { describeTables, explain, query, sql as tag, type Sql } from '@muster/sql';
import { jsonLine } from './call.ts';
import { command, milliseconds, type Terminal } from './command.ts';
import { clusterOf, serviceFlags } from './looking.ts';
import { formats } from './row-formats.ts';
import { mapIn } from './shards.ts';
import { describedAsText } from './table-descriptions.ts';
import { locatedAtAnyCopy } from './whereabouts.ts';

const flags = {
  param: repeated('VALUE', 'the value of $1, then of $2 and so on: JSON, or else text', parameterOf),
  csv: toggle('prints CSV with a header'),
  json: toggle('prints one JSON object a line'),
  explain: toggle('also prints what each shard ran and sent, to standard error'),
  output: option(
    'PATH',
    'writes the rows to a file of this machine: .parquet, .csv, .tsv or .jsonl, the last three also with .gz or .zst',
    nonEmptyText,
  ),
  'partition-by': option(
    'COLUMNS',
    'makes the output a folder, with a file for each value of these columns',
    commaList,
  ),
  replace: toggle('replaces the output if it exists'),
  'keep-formulas': toggle("writes text such as =A1 to a CSV file without a leading '"),
  plan: toggle('prints how the statement would run, and does not run it'),
  describe: toggle("prints each table's columns, types, files, bytes and the options that were found"),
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
    'runs one SELECT over the tables that the jobs module declares, and prints its rows as a table, or writes them to a file. A terminal shows its progress, and Ctrl-C cancels it. It needs the cluster secret: the keys of observers and operators send no statement.',
  forms: {
    'muster sql STATEMENT [options]': `as in: muster sql 'SELECT count(*) FROM orders WHERE total > $1' --param 100`,
    'muster sql STATEMENT --output PATH [options]': 'the file appears whole or not at all',
    'muster sql --describe [TABLE…] [options]': 'shows how these tables, or all, are read',
  },
  terms: { Arguments: { STATEMENT: "in DuckDB's dialect; - reads it from standard input" } },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    checkCombination(args);
    if (args.describe) return describe(args, terminal);
    const { csv, json, output, tables, timeout, 'max-bytes': maxBytes } = args;
    const statement = statementOf(args);
    await using cluster = await withShards(args);
    const options = { ...defined({ tables, timeout, maxBytes }), signal: terminal.end };
    if (args.plan) {
      const plan = await explain(cluster, statement, options);
      terminal.out(json ? `${jsonLine(plan)}\n` : printableLines(String(plan)));
      return 0;
    }
    using progress = progressOn(terminal);
    await using rows = query(cluster, statement, {
      ...options,
      ...(args.explain && { explain: true }),
      onProgress: progress.show,
    });
    const chosen = csv ? 'csv' : json ? 'json' : undefined;
    if (output === undefined) {
      const format = formats[chosen ?? 'table'](() => rows.columns);
      for await (const batch of rows.batches()) {
        progress[Symbol.dispose]();
        terminal.out(format.add(batch));
        await terminal.drained?.();
      }
      progress[Symbol.dispose]();
      terminal.out(format.end());
    } else {
      const written = await rows.writeTo(output, {
        ...defined({ format: chosen, partitionBy: args['partition-by'] }),
        replace: args.replace,
        escapeFormulas: !args['keep-formulas'],
      });
      progress[Symbol.dispose]();
      const size = `${many(written.bytes, 'byte')} in ${many(written.files.length, 'file')}`;
      terminal.out(printableLines(`Wrote ${many(written.rows, 'row')} to ${output}: ${size}.`));
    }
    if (rows.plan) terminal.err(printableLines(String(rows.plan)));
    return 0;
  },
});

const printableLines = (text: string): string => `${text.split('\n').map(printable).join('\n')}\n`;

function checkCombination(args: Given<typeof flags>): void {
  const exclusive = [
    ['csv', 'json'],
    ['output', 'plan', 'describe'],
    ['csv', 'plan', 'describe'],
  ] as const;
  for (const names of exclusive) {
    const [first, second] = names.filter((name) => args[name]);
    if (second !== undefined) throw badUsage(`--${first} and --${second}: give one of the two.`);
  }
  const stray = (['partition-by', 'replace', 'keep-formulas'] as const).find((name) => args[name]);
  if (stray !== undefined && args.output === undefined) throw badUsage(`--${stray} needs --output.`);
}

async function describe(args: Given<typeof flags>, terminal: Terminal): Promise<number> {
  const { words, tables, timeout } = args;
  await using cluster = await withShards(args);
  const only = words.length > 0 ? words : undefined;
  const all = await describeTables(cluster, { ...defined({ only, tables, timeout }), signal: terminal.end });
  terminal.out(
    args.json
      ? all.map((table) => `${jsonLine(table)}\n`).join('')
      : all.map(describedAsText).map(printableLines).join('\n'),
  );
  return all.some(({ error }) => error !== undefined) ? 1 : 0;
}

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
