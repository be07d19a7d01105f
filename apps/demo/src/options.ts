import { parseArgs } from 'node:util';
import { UsageError } from './usage-error.ts';

export const usage = `Starts a Muster cluster on this machine, runs five queries on real data,
and kills services: the jobs that one has called end, and those that it has queued get done.

  npm start
  npm start -- [options]

  --nodes N          worker nodes, 1 to 16 (default 4)
  --replicas N       replicas of each shard (default 2)
  --shards N         shards, 1 to 256 (default 16)
  --lease MS         how long a node keeps the jobs of a silent service, at least 2000 (default 5000)
  --jobs N           endless jobs in part 6, 2 to 256 (default 8)

  --data FILE        your own rows instead of the cities: CSV, TSV or JSON, also with gzip, or Parquet
  --key FIELD        the field that names a row of FILE; every row must have it
                     (case does not matter)
  --option NAME=JSON an option of DuckDB's reader for FILE, such as skip=1; errors say which one helps
  --near VALUE       find the ten rows nearest to VALUE: LAT,LON for the cities; for FILE a number for
                     its key, or FIELD=NUMBER (default: from its first row)
  --group FIELD      count rows by FIELD (default for FILE: a text that repeats)
  --prefix TEXT      find rows that start with TEXT; for FILE in its key, or FIELD=TEXT

  --no-kill          leave out parts 6 and 7, which take the longest
  --keep             keep the cluster running until Ctrl-C
  --dashboard        show the cluster in a browser, and go on asking until Ctrl-C
  --help             show this text`;

export interface Options {
  readonly help: boolean;
  readonly nodes: number;
  readonly replicas: number;
  readonly shards: number;
  /** Milliseconds. */
  readonly lease: number;
  readonly jobs: number;
  readonly data: string | undefined;
  readonly key: string | undefined;
  /** For DuckDB's reader. */
  readonly reading: Readonly<Record<string, unknown>>;
  readonly near: string | undefined;
  readonly group: string | undefined;
  readonly prefix: string | undefined;
  readonly kill: boolean;
  readonly keep: boolean;
  readonly dashboard: boolean;
}

/** Reads the command line. @throws UsageError */
export function readOptions(argv: readonly string[]): Options {
  const values = parse(argv);
  const nodes = whole('nodes', values.nodes, { least: 1, most: 16, usual: 4 });
  const options: Options = {
    help: values.help ?? false,
    nodes,
    replicas: whole('replicas', values.replicas, { least: 1, most: nodes, usual: Math.min(2, nodes) }),
    shards: whole('shards', values.shards, { least: 1, most: 256, usual: 16 }),
    lease: whole('lease', values.lease, { least: 2_000, most: 60_000, usual: 5_000 }),
    jobs: whole('jobs', values.jobs, { least: 2, most: 256, usual: 8 }),
    data: values.data,
    key: values.key,
    reading: Object.fromEntries((values.option ?? []).map(readerOption)),
    near: values.near,
    group: values.group,
    prefix: values.prefix,
    kill: !(values['no-kill'] ?? false),
    keep: values.keep ?? false,
    dashboard: values.dashboard ?? false,
  };
  checkTogether(options);
  return options;
}

/** Inferred: what `parseArgs` returns for these options has no shorter name. */
function parse(argv: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  const numbers = { nodes: text, replicas: text, shards: text, lease: text, jobs: text };
  const own = {
    data: text,
    key: text,
    option: { ...text, multiple: true } as const,
    near: text,
    group: text,
    prefix: text,
  };
  try {
    const options = { ...numbers, ...own, 'no-kill': flag, keep: flag, dashboard: flag, help: flag };
    return parseArgs({ args: [...argv], options }).values;
  } catch (error) {
    const [sentence] = error instanceof Error ? error.message.split('\n') : [String(error)];
    throw new UsageError(`${sentence} (see --help)`);
  }
}

/** A value that is no JSON is a text, as in `delim=;`. */
function readerOption(text: string): [name: string, value: unknown] {
  const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`--option takes NAME=JSON, such as skip=1, not "${text}".`);
  try {
    return [name, JSON.parse(value)];
  } catch {
    return [name, value];
  }
}

function checkTogether({ data, key, keep, dashboard }: Options): void {
  if (keep && dashboard) throw new UsageError('--dashboard keeps the cluster running, so leave out --keep.');
  if (data === undefined && key !== undefined) {
    throw new UsageError(`--key ${key} needs --data FILE.`);
  }
}

function whole(
  name: string,
  text: string | undefined,
  { least, most, usual }: { readonly least: number; readonly most: number; readonly usual: number },
): number {
  if (text === undefined) return usual;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= least && value <= most) return value;
  throw new UsageError(`--${name} must be a whole number from ${least} to ${most}, not "${text}".`);
}
