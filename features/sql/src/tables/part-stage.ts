// Runs queries of an exchange on any node. They read parts that the node fetches by key, and leave their rows there as new parts.
import { mkdtempSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { badOptions, ClusterError, messageOf } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Declaration } from './declaration.ts';
import { Engine, type Session } from './engine.ts';
import { check } from './guard.ts';
import { isFaultOfStatement, type Made, type PartsRequest, type Task } from './messages.ts';
import { bucketColumn, fetchAll, inputName, keep, readParts } from './parts.ts';
import { meaningful } from './shard-data.ts';
import { literal } from './tree.ts';

/** These files are read once. DuckDB holds a row group in memory for each bucket, so those are small. */
const format =
  'FORMAT parquet, WRITE_BLOOM_FILTER false, PARQUET_VERSION v2, COMPRESSION lz4, ROW_GROUP_SIZE 32768, DICTIONARY_SIZE_LIMIT 2048';

export async function* runTasks(
  declaration: Declaration,
  { version, settings, tasks, maxBytes }: PartsRequest,
  ctx: JobContext,
): AsyncGenerator<Made, void> {
  // Any caller can send settings, and other ones could lift the sandbox.
  const meaning = Object.fromEntries(Object.entries(settings).filter(([name]) => meaningful.includes(name)));
  const engine = await Engine.of(ctx, { ...declaration.settings, ...meaning }, { isSealed: true });
  if (engine.api.version() !== version)
    throw new ClusterError(
      'version_mismatch',
      `${ctx.node} has DuckDB ${engine.api.version()}, whose hashes may differ from those of ${version}.`,
    );
  const keys = new Set(tasks.flatMap(({ inputs }) => inputs.flat()));
  const paths = new Map(Array.from(keys, (key, at) => [key, join(ctx.tmpDir, `${at}.parquet`)]));
  for (const error of (await fetchAll(ctx, paths)).values()) throw error;
  using session = await engine.connect(ctx.signal);
  let budget = maxBytes;
  for (const [at, task] of tasks.entries()) {
    const began = performance.now();
    const folder = mkdtempSync(join(ctx.tmpDir, 'parts-'));
    const rows = await write(session, task, paths, folder, budget);
    const parts: Made['parts'][number][] = [];
    for (const name of rows > 0 ? filesIn(folder) : []) {
      const bucket = Number(/=(\d+)/.exec(name)?.[1] ?? 0);
      const part = await keep(ctx, join(folder, name), declaration.maxDiskBytes);
      parts.push({ ...part, bucket });
      budget -= part.bytes;
    }
    yield { is: 'made', task: at, parts, rows, ms: performance.now() - began };
  }
}

/** Lists the Parquet files of a folder, those of each bucket in the order in which DuckDB has written them. */
const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.parquet'))
    .sort((a, b) => a.length - b.length || (a < b ? -1 : 1));

/** Returns the number of rows. */
async function write(
  session: Session,
  task: Task,
  paths: ReadonlyMap<string, string>,
  folder: string,
  budget: number,
): Promise<number> {
  const { inputs, text, values, isSplit } = task;
  // Any caller can send a task.
  check(await session.parse(text), Array.from(inputs.keys(), inputName));
  const tables = inputs.flatMap((keys, at) => {
    const files = keys.map((key) => paths.get(key) as string);
    return files.length > 0 ? `${inputName(at)} AS NOT MATERIALIZED (FROM ${readParts(files)})` : [];
  });
  const query = `${tables.length > 0 ? `WITH ${tables.join(', ')} ` : ''}FROM (${text}\n)`;
  const file = join(folder, 'rows.parquet');
  const target = isSplit
    ? `${literal(folder)} (PARTITION_BY ${bucketColumn}, ${format})`
    : `${literal(file)} (${format})`;
  const sizeOf = (): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  let isOver = false;
  const watch = setInterval(() => (isOver ||= sizeOf() > budget) && session.handle.interrupt(), 50);
  try {
    return (await session.run(`COPY (${query}) TO ${target}`, values)).rowsChanged;
  } catch (error) {
    if (isOver) throw new Error('the result of a join or group outgrows maxBytes', { cause: error });
    throw isFaultOfStatement(error) ? badOptions(messageOf(error), { cause: error, detail: 'sql' }) : error;
  } finally {
    clearInterval(watch);
  }
}
