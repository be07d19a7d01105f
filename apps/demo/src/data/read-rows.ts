import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster, ClusterError } from 'muster';
import { query, sql } from 'muster/sql';
import { UsageError } from '../usage-error.ts';
import type { Row } from './row.ts';

const jobs = new URL('./table-job.js', import.meta.url);

/**
 * Reads a file as Muster's SQL does. `options` are those of DuckDB's reader. `warn` gets what was left out, or is text against expectation.
 * @throws UsageError that names the line and the option that helps.
 */
export async function readRows(file: string, options: object, warn: (text: string) => void): Promise<Row[]> {
  if (!existsSync(file)) throw new UsageError(`There is no file ${file}.`);
  if (/\.(xlsx?|ods|zip)$/i.test(file)) throw new UsageError(`${file} is a workbook or an archive. Save it as CSV.`);
  const isNamed = statSync(file).isDirectory() || /\.(jsonl?|ndjson|parquet)\b/i.test(file);
  process.env['DEMO_TABLE'] = JSON.stringify({ path: resolve(file), format: isNamed ? undefined : 'csv', options });
  await using cluster = await Cluster.start(jobs, { temporary: true });
  const result = query(cluster, sql`FROM data`, { explain: true });
  const rows = await result.toArray().catch((error: unknown) => {
    throw error instanceof ClusterError && error.code === 'bad_options' ? new UsageError(inOneLine(error)) : error;
  });
  if (rows.length === 0) throw new UsageError(`${file} has no rows.`);
  for (const what of result.plan?.leftOut ?? []) warn(`Left out: ${what}`);
  // A statement refuses to order numbers as text, and says which cell is no number.
  for (const { name } of result.columns.filter(({ type }) => type === 'VARCHAR'))
    await query(cluster, sql.raw(`FROM data ORDER BY "${name.replaceAll('"', '""')}" LIMIT 0`))
      .toArray()
      .catch((error: ClusterError) => warn(inOneLine(error).replace(/ (A statement can|To compare it).*/, '')));
  return rows.map(plain) as Row[];
}

/** With the options as this program takes them. */
function inOneLine({ text }: ClusterError): string {
  const advice = /files: \{ data: \{ path, options: \{ (\w+): (.*?) \} \} \}(?! \})/g;
  return text
    .replace(
      advice,
      (_, name: string, value: string) => `--option '${name}=${value.replaceAll("'", '"').replace(/(?<=\d)_/g, '')}'`,
    )
    .replaceAll('\n', '. ')
    .replaceAll('.. ', '. ');
}

/** As JSON can hold it, and without the fields that are null. */
function plain(value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  const filled = Object.entries(value).filter(([, field]) => field !== null);
  return Object.fromEntries(filled.map(([name, field]) => [name, plain(field)]));
}
