// Checks the arguments of `writeTo`, and decides from them how the result is written.
import { aSwitch, aText, badOptions, checkOptions, ClusterError, type Rules, shown } from '@muster/base';
import type { Output } from './messages.ts';

/** Options of `writeTo`. */
export interface WriteOptions {
  /** `json` is one object a line. Default: what the path's ending says, and Parquet for a folder of partitions. */
  readonly format?: 'parquet' | 'csv' | 'json';
  /** Makes the path a folder, with a file for each combination of these columns' values, as in `year=2025/data_0.parquet`. */
  readonly partitionBy?: string | readonly string[];
  /** Whether it may replace a file, or a folder of partitions. Default false. */
  readonly replace?: boolean;
  /** Whether text that a spreadsheet would run as a formula gets a leading `'` in CSV. Default true. */
  readonly escapeFormulas?: boolean;
}

const formats: ReadonlyMap<string, Output['format']> = new Map([
  ['parquet', 'parquet'],
  ['csv', 'csv'],
  ['tsv', 'csv'],
  ['json', 'json'],
  ['jsonl', 'json'],
  ['ndjson', 'json'],
]);

const rules: Rules<WriteOptions> = {
  format: { holds: (value) => formats.get(value as string) === value, is: "'parquet', 'csv' or 'json'" },
  partitionBy: { holds: (value) => [value].flat().every(aText.holds), is: 'the name of a column, or a list of names' },
  replace: aSwitch,
  escapeFormulas: aSwitch,
};

export function outputOf(path: string, options: WriteOptions): Output {
  checkOptions(options, rules, { of: 'writeTo' });
  if (!aText.holds(path) || /^[a-z][a-z\d+]+:\/\//i.test(path))
    throw badOptions("writeTo needs a path of this machine as a string, such as 'report.csv'; it takes no URL.");
  const partitionBy = [options.partitionBy ?? []].flat();
  const [, ending = '', packing] = /\.([a-z]+)(?:\.(gz|zst))?$/.exec(path.toLowerCase()) ?? [];
  const format = options.format ?? formats.get(ending) ?? (partitionBy.length > 0 ? 'parquet' : undefined);
  if (format === undefined)
    throw badOptions(`The name ${path} shows no format; end it in .parquet, .csv or .jsonl, or give the format.`);
  if (format !== (formats.get(ending) ?? format))
    throw badOptions(`The name ${path} does not fit the format ${format}; change one of the two.`);
  if (format === 'parquet' && packing !== undefined)
    throw badOptions(`Parquet is compressed inside, and cannot be read from ${path}; leave out .${packing}.`);
  if (partitionBy.length === 0 && /[/\\]$/.test(path))
    throw badOptions(`${path} names a folder; name a file, or give columns to partition by.`);
  return {
    format,
    hasTabs: format === 'csv' && ending === 'tsv',
    packing: packing as Output['packing'],
    partitionBy,
    escapeFormulas: format === 'csv' && (options.escapeFormulas ?? true),
  };
}

/** DuckDB would take `*` for a wildcard, and Windows drops a final point. */
const encoded = (text: string): string =>
  encodeURIComponent(text).replace(
    /[*!'()]|\.$|^_(?=_HIVE_DEFAULT_PARTITION__$)/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** File systems take no longer name. */
const maxName = 255;

function folderOf(column: string, value: string | null): string {
  const name = `${encoded(column)}=${value === null ? '__HIVE_DEFAULT_PARTITION__' : encoded(value)}`;
  if (name.length <= maxName) return name;
  throw new ClusterError(
    'limit',
    `The value ${shown(value)} of "${column}" is too long to name a folder; partition by a shorter value, such as an id.`,
  );
}

/** The folders and the name of a partition's file, as Hive names them. No value can lead out of the result's folder. */
export function pathOfPartition(output: Output, values: readonly (string | null)[]): string[] {
  const { format, hasTabs, packing, partitionBy } = output;
  const folders = values.map((value, at) => folderOf(partitionBy[at] as string, value));
  const ending = { parquet: 'parquet', csv: hasTabs ? 'tsv' : 'csv', json: 'jsonl' }[format];
  return [...folders, `data_0.${ending}${packing ? `.${packing}` : ''}`];
}
