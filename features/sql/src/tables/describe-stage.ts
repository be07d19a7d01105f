// Answers `describeTables`: the columns that a statement would see, and where each table's rows are stored.
import { ClusterError, messageOf } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { type Sql, sql } from '../statement.ts';
import { bind, parse } from './binding.ts';
import type { Declaration } from './declaration.ts';
import { Engine } from './engine.ts';
import { byColumn, spellingOf } from './file-cells.ts';
import { sum } from './file-list.ts';
import { without } from './file-options.ts';
import { isShared, leftOutBy } from './file-tables.ts';
import { ShardGatherer } from './gather.ts';
import {
  type Described,
  errorOf,
  type FileList,
  type LastRequest,
  type Layout,
  type ShardId,
  type ShardReply,
  type Storage,
  type StorageRequest,
  tooOld,
} from './messages.ts';
import { ShardData } from './shard-data.ts';
import type { FileDescription, TableDescription } from './table-description.ts';
import { folded, quoted } from './tree.ts';

interface Asker {
  unordered(job: string, args: StorageRequest, options: object): AsyncIterable<Storage | ShardReply>;
}

/** Of each replica. The counts and the bytes include all. */
const maxListed = 1_000;

export async function* describeStage(
  declaration: Declaration,
  request: LastRequest,
  names: readonly string[] | undefined,
  ctx: JobContext,
): AsyncGenerator<Described, void> {
  const all = names ?? [...declaration.tables.keys()];
  for (const [at, given] of all.entries()) {
    const table = await describeTable(declaration, { ...request, texts: [`FROM ${quoted(given)}`] }, ctx).catch(
      (error: unknown): TableDescription => {
        ctx.signal.throwIfAborted();
        const isOfTable = !(error instanceof ClusterError) || /^(bad_options|unavailable|job_failed)$/.test(error.code);
        // One broken table must not hide the others.
        if (names !== undefined || !isOfTable) throw error;
        return { name: given, columns: [], files: [], fileCount: 0, leftOut: [], error: messageOf(error) };
      },
    );
    yield { is: 'table', table, isLast: at === all.length - 1 };
  }
}

async function describeTable(
  declaration: Declaration,
  request: LastRequest,
  ctx: JobContext,
): Promise<TableDescription> {
  const parsed = await parse(declaration, request.texts.join(), ctx);
  const name = parsed.tables[0] as string;
  const described = await new ShardGatherer(declaration, request, ctx).describe(parsed.tables);
  const engine = await Engine.of(ctx, { ...declaration.settings, ...described[0]?.settings }, { isSealed: true });
  using session = await engine.connect();
  const { columns = [], restrictions } =
    (await bind({ declaration, request, parsed, ctx }, described, session)).tables.get(name) ?? {};
  const isSameEverywhere = declaration.tables.get(name) === undefined || isShared(declaration, name);
  const shards = described.map(({ shard }) => shard).slice(0, isSameEverywhere ? 1 : undefined);
  const stores = declaration.needsShards
    ? await askShards(name, shards, request, ctx)
    : [await storageOf(declaration, name, ctx)];
  const bytes = sum(stores.map((store) => store.bytes));
  return {
    name,
    columns: columns.map(({ name: column, type }) => {
      const restriction = restrictions?.find((each) => folded(each.column) === folded(column))?.has;
      return { name: column, type, ...(restriction && { restriction }) };
    }),
    format: stores.find(({ fileCount }) => fileCount > 0)?.format ?? stores[0]?.format,
    bytes: Number.isNaN(bytes) ? undefined : bytes,
    fileCount: sum(stores.map(({ fileCount }) => fileCount)),
    files: stores.flatMap(({ files, shard }) => files.map((file) => (isSameEverywhere ? file : { ...file, shard }))),
    leftOut: leftOutBy(described) ?? [],
  };
}

async function askShards(
  table: string,
  over: readonly ShardId[],
  { job, priority }: LastRequest,
  ctx: JobContext,
): Promise<Storage[]> {
  const request: StorageRequest = { stage: 'describe', tables: [], storageOf: table };
  const stores: Storage[] = [];
  for await (const reply of (ctx.cluster as Asker).unordered(job, request, { over, priority })) {
    if (reply.is === 'failed') throw errorOf(reply);
    if (reply.is !== 'storage') throw tooOld('describe tables');
    stores.push(reply);
  }
  return stores.sort((a, b) => over.indexOf(a.shard) - over.indexOf(b.shard));
}

/** How one replica stores a table. */
export async function storageOf(declaration: Declaration, table: string, ctx: JobContext): Promise<Storage> {
  const source = declaration.files.get(table);
  const reply = { is: 'storage', shard: ctx.shard?.id ?? 0, isLast: true } as const;
  if (source === undefined) {
    await using transaction = await declaration.connections?.begin(ctx, 'read');
    const format = transaction?.driver.dialect ?? 'duckdb';
    const result = await transaction?.connection.run(sizeQueries[format](table)).catch(() => undefined);
    return { ...reply, format, bytes: Number(result?.rows[0]?.['bytes'] ?? NaN), fileCount: 0, files: [] };
  }
  await using data = await ShardData.open(declaration, ctx, []);
  const list = await data.files.list(table);
  const paths = new Map(data.files.filesOf(table).map(({ name, path }) => [name, path]));
  const found = list.layouts.map((layout) => foundIn(layout, list, source.options));
  const files = list.files.slice(0, maxListed).map(({ name, length, rows, layout = -1 }): FileDescription => ({
    path: paths.get(name) as string,
    bytes: length,
    ...(rows !== undefined && { rows }),
    ...(found[layout] ?? { options: source.options, spellings: {} }),
  }));
  const bytes = sum(list.files.map(({ length }) => length));
  return { ...reply, format: list.kind, bytes, fileCount: list.files.length, files };
}

/** A view has no size, and a role may not be allowed to see one. */
const sizeQueries: Readonly<Record<'duckdb' | 'sqlite' | 'postgres', (table: string) => Sql>> = {
  duckdb: (table) => sql`SELECT count(DISTINCT block) * any_value(block_size) AS bytes
    FROM pragma_storage_info(${quoted(table)}), unnest(list_append(additional_block_ids, block_id)) AS blocks(block), pragma_database_size()
    WHERE block >= 0 AND database_name = current_database()`,
  sqlite: (table) => sql`SELECT sum(pgsize) AS bytes FROM dbstat WHERE name = ${table} COLLATE NOCASE`,
  postgres: (table) => sql`SELECT sum(pg_table_size(oid))::bigint AS bytes FROM pg_class WHERE relkind IN ('r', 'm')
    AND (oid = ${quoted(table)}::regclass OR oid IN (SELECT relid FROM pg_partition_tree(${quoted(table)}::regclass)))`,
};

const conventions: Readonly<Record<string, string>> = {
  '.': 'decimal point',
  ',': 'decimal comma',
  dmy: 'day, month, year',
  mdy: 'month, day, year',
  ymd: 'year, month, day',
};

function foundIn(
  { dialect, variants = [] }: Layout,
  { cells = [] }: FileList,
  given: FileDescription['options'],
): Pick<FileDescription, 'options' | 'spellings'> {
  const columns = byColumn(cells);
  const spellings = variants.flatMap((variant) => {
    const { convention } = spellingOf(variant, columns.get(folded(variant.name)) ?? []) ?? {};
    if (convention === undefined) return [];
    return [[variant.name, conventions[convention] ?? convention]];
  });
  // Another option is a mark for older nodes.
  return {
    options: { ...without(dialect, /^needs_/), ...given },
    spellings: Object.fromEntries(spellings) as Record<string, string>,
  };
}
