// The end of a last stage whose result goes into files. DuckDB writes them into the job's temporary directory, under names that no
// request chooses, and their bytes then travel to the caller.
import { createReadStream, mkdtempSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError } from '@muster/base';
import type { StatementContext } from './binding.ts';
import type { Session } from './engine.ts';
import type { Bound, FileBytes, Head, Output, Saved } from './messages.ts';
import { type Selection, selectionOf } from './output-columns.ts';
import { literal } from './tree.ts';

const pieceSize = 2 ** 19;

const maxPartitions = 10_000;

/** The rows of one file, and the values that name its partition. */
interface Partition extends Bound {
  readonly keys: readonly (string | null)[];
}

/** Writes all files, and returns the replies that bring them to the caller. */
export async function writeResult(
  { declaration, ctx }: StatementContext,
  output: Output,
  session: Session,
  statement: Bound,
  head: Head,
): Promise<AsyncGenerator<Saved | FileBytes, void>> {
  const selection = selectionOf(head.columns, output);
  const from = `(${await asSubquery(statement.text, session)}\n) AS result(${selection.inputs.join(', ')})`;
  const partitions =
    selection.keys.length > 0
      ? await partitionsOf({ ...statement, text: from }, selection, session)
      : [{ ...statement, text: `SELECT ${selection.columns.join(', ')} FROM ${from}`, keys: [] }];
  const directory = mkdtempSync(join(ctx.tmpDir, 'result-'));
  const maxBytes = Math.max(declaration.maxDiskBytes, declaration.maxBytes);
  const files: Saved['files'][number][] = [];
  let left = maxBytes;
  for (const partition of partitions) {
    ctx.signal.throwIfAborted();
    const size = await copy(partition, join(directory, String(files.length)), output, session, left);
    if (size === undefined)
      throw new ClusterError(
        'limit',
        `The result's files would have more than ${maxBytes} bytes. Write fewer rows, or raise maxDiskBytes in declareTables.`,
        { detail: 'output' },
      );
    left -= size.bytes;
    files.push({ keys: partition.keys, ...size });
  }
  return repliesOf({ is: 'saved', head, files, isLast: left === maxBytes }, directory, maxBytes - left);
}

/** Removes the semicolons around a SELECT. Only the parser can tell them from those in strings and comments. */
async function asSubquery(statement: string, session: Session): Promise<string> {
  const parses = (query: string): Promise<unknown> => session.parse(`FROM (${query}\n)`).catch(() => undefined);
  let text = statement.replace(/^[\s;]+/, '');
  while (text.includes(';') && !(await parses(text))) text = text.slice(0, text.lastIndexOf(';'));
  return text;
}

/**
 * Sorts the rows by partition into a table, of which each file takes a range. DuckDB's own PARTITION_BY loses the order of the rows,
 * and makes any number of folders.
 */
async function partitionsOf(from: Bound, { columns, keys }: Selection, session: Session): Promise<Partition[]> {
  // As bytes, texts have no collation.
  const bytes = keys.map((key) => `encode(CAST(${key} AS VARCHAR))`).join(', ');
  await session.run(
    `CREATE TEMP TABLE muster_result AS SELECT * EXCLUDE (place)
      FROM (SELECT *, row_number() OVER () AS place FROM ${from.text}) ORDER BY ${bytes}, place`,
    from.values,
  );
  const ranges = await session.rows<{ keys: string; first: bigint; last: bigint }>(
    `SELECT to_json([${keys.map((key) => `CAST(any_value(${key}) AS VARCHAR)`).join(', ')}]) AS keys, min(rowid) AS first, max(rowid) AS last
      FROM muster_result GROUP BY ${bytes} ORDER BY first LIMIT ${maxPartitions + 1}`,
  );
  if (ranges.length > maxPartitions)
    throw new ClusterError(
      'limit',
      `The result would have more than ${maxPartitions} partitions; partition by columns with fewer values.`,
      { detail: 'output' },
    );
  const rows = `SELECT ${columns.join(', ')} FROM muster_result AS result WHERE result.rowid`;
  // A file without rows lets readers see the columns of an empty result.
  if (ranges.length === 0) return [{ text: `${rows} IS NULL`, values: [], keys: keys.map(() => null) }];
  return ranges.map((range) => ({
    text: `${rows} BETWEEN ${range.first} AND ${range.last}`,
    values: [],
    keys: JSON.parse(range.keys) as Partition['keys'],
  }));
}

/** Undefined: the file has outgrown the budget. */
async function copy(
  { text, values }: Bound,
  file: string,
  { format, hasTabs, packing }: Output,
  session: Session,
  budget: number,
): Promise<{ rows: number; bytes: number } | undefined> {
  const options = [`FORMAT ${literal(format)}`];
  if (hasTabs) options.push("DELIMITER '\t'");
  if (packing) options.push(`COMPRESSION ${packing === 'gz' ? 'gzip' : 'zstd'}`);
  const sizeOf = (): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  let isOver = false;
  const watch = setInterval(() => (isOver ||= sizeOf() > budget) && session.handle.interrupt(), 50);
  try {
    const { rowsChanged: rows } = await session.run(`COPY (${text}) TO ${literal(file)} (${options.join()})`, values);
    return sizeOf() > budget ? undefined : { rows, bytes: sizeOf() };
  } catch (error) {
    if (isOver) return undefined;
    throw error;
  } finally {
    clearInterval(watch);
  }
}

async function* repliesOf(saved: Saved, directory: string, total: number): AsyncGenerator<Saved | FileBytes, void> {
  yield saved;
  let left = total;
  for (const file of saved.files.keys()) {
    const pieces = createReadStream(join(directory, String(file)), { highWaterMark: pieceSize });
    for await (const bytes of pieces as AsyncIterable<Buffer>)
      yield { is: 'file', file, bytes, isLast: (left -= bytes.length) === 0 };
  }
}
