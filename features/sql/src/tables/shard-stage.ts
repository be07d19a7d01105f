// Runs fragments on one replica, and sends their rows as the bytes of Parquet files. So no value passes through JavaScript.
import { createReadStream, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { badOptions, ClusterError, LruCache, messageOf } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Declaration } from './declaration.ts';
import { reasonOf } from './declined.ts';
import { Engine } from './engine.ts';
import { check } from './guard.ts';
import type {
  Bound,
  DescribeRequest,
  Description,
  Fragment,
  FragmentsRequest,
  Sent,
  ShardReply,
  TableFacts,
} from './messages.ts';
import { isFaultOfStatement, overBudget, Stale } from './messages.ts';
import { atShard, checkHeld } from './other-shards.ts';
import { inputName, keep, readParts } from './parts.ts';
import { digestOf, withoutSamples } from './schema.ts';
import { ShardData } from './shard-data.ts';
import type { Lookup } from './terms.ts';
import { literal, nodesIn, quoted } from './tree.ts';

const pieceSize = 2 ** 19;

/** The fragments that have passed the guard. */
const allowed = new LruCache<string, true>(2 ** 22);

export async function describeShard(
  declaration: Declaration,
  { tables, files }: Pick<DescribeRequest, 'tables' | 'files'>,
  ctx: JobContext,
): Promise<Description> {
  await using data = await ShardData.open(declaration, ctx, files);
  const description = await data.describe(tables);
  // A last stage of version 0.5 would count sizes in its digests.
  if (tables.length < 2 || files === undefined) return description;
  const sizes = [];
  for (const [at, table] of tables.entries())
    sizes.push(await data.sizeOf(table, description.tables[at] as TableFacts));
  return { ...description, sizes };
}

export async function* answerForGroup(
  declaration: Declaration,
  request: DescribeRequest | FragmentsRequest,
  ctx: JobContext,
): AsyncGenerator<ShardReply, void> {
  const [, ...others] = request.groups?.find(([first]) => first?.id === ctx.shard?.id) ?? [];
  for (const shard of others) {
    try {
      for await (const { isLast = false, ...reply } of answer(declaration, request, atShard(ctx, shard))) {
        checkHeld(ctx, [shard]);
        yield { ...reply, isDone: isLast };
      }
    } catch {
      // The last stage gives this shard a job of its own, which may go to another replica.
      ctx.signal.throwIfAborted();
    }
  }
  yield* answer(declaration, request, ctx);
}

export async function* answer(
  declaration: Declaration,
  request: DescribeRequest | FragmentsRequest,
  ctx: JobContext,
): AsyncGenerator<ShardReply, void> {
  if (request.stage === 'fragments') return yield* sendFragments(declaration, request, ctx);
  const description = await describeShard(declaration, request, ctx);
  yield { is: 'description', description, host: { node: ctx.node, processors: availableParallelism() }, isLast: true };
}

async function* sendFragments(
  declaration: Declaration,
  request: FragmentsRequest,
  ctx: JobContext,
): AsyncGenerator<ShardReply, void> {
  const written = await writeAll(declaration, request, ctx);
  if (written.is !== 'written') return yield written;
  const keys: (string | undefined)[] = [];
  for (const [at, { bytes = 0 } = {}] of written.files.entries()) {
    const stays = bytes >= (byKeyOf(request, ctx)?.from ?? Infinity);
    // If the node has no disk space for the file, its bytes are sent.
    const kept = stays ? await keep(ctx, fileOf(ctx, at), declaration.maxDiskBytes).catch(() => undefined) : undefined;
    keys.push(kept?.key);
  }
  const sizes = written.files.map((file, at) => (keys[at] === undefined ? (file?.bytes ?? 0) : 0));
  let left = sizes.reduce((sum, size) => sum + size, 0);
  yield { ...written, keys, isLast: left === 0 };
  for (const [fragment, size] of sizes.entries()) {
    if (size === 0) continue;
    const file = fileOf(ctx, fragment);
    const pieces = size <= pieceSize ? [readFileSync(file)] : createReadStream(file, { highWaterMark: pieceSize });
    for await (const bytes of pieces as AsyncIterable<Buffer>)
      yield { is: 'bytes', shard: written.shard, fragment, bytes, isLast: (left -= bytes.length) === 0 };
  }
}

const byKeyOf = ({ byKey }: FragmentsRequest, { node }: JobContext): FragmentsRequest['byKey'] =>
  byKey?.except.includes(node) ? undefined : byKey;

const fileOf = (ctx: JobContext, fragment: number): string => join(ctx.tmpDir, `${fragment}.parquet`);

/** All fragments see the same state of the replica, and it is free again before the first byte travels. */
async function writeAll(declaration: Declaration, request: FragmentsRequest, ctx: JobContext): Promise<ShardReply> {
  const { tables, known, fragments, maxBytes } = request;
  await using data = await ShardData.open(declaration, ctx, request.files);
  const id = request.share ?? data.id;
  const index = known.findIndex(([shard]) => shard === id);
  const description = { ...(await data.describe(tables)), shard: id };
  if (![description, withoutSamples(description)].some((each) => digestOf(each) === known[index]?.[1]))
    throw new Stale();
  if (request.lookup) return await lookUp(data, request.lookup, ctx);
  await data.moveSpills(ctx);
  const files: (Sent | undefined)[] = [];
  let budget = byKeyOf(request, ctx)?.maxBytes ?? maxBytes;
  for (const [at, fragment] of fragments.entries()) {
    files.push(undefined);
    if (fragment.shards?.includes(id) === false) continue;
    const began = performance.now();
    await checkQuery(declaration, fragment.text, fragment.inputs?.length ?? 0, ctx);
    if (fragment.inDatabase) await checkQuery(declaration, fragment.inDatabase.text, 1, ctx);
    const max = Math.min(budget, fragment.paysUpTo ?? Infinity);
    const write = async () => {
      const { text, values, ...remarks } = await queryOf(data, fragment, [index, known.length], ctx);
      const size = await copy(data, { text, values }, fileOf(ctx, at), max);
      return size && { ...size, ...remarks };
    };
    let size = await write();
    while (data.files.hasGrown()) {
      data.files.takeSnapshot();
      size = await write();
    }
    if (size === undefined && max < budget)
      throw new ClusterError('limit', 'The join with a small table gives more rows than the large table has.');
    if (size === undefined) throw overBudget(fragment, maxBytes);
    budget -= size.bytes;
    files[at] = { shard: id, node: ctx.node, ...size, ms: performance.now() - began };
  }
  return { is: 'written', shard: id, files };
}

async function lookUp(data: ShardData, lookup: Lookup, { node }: JobContext): Promise<ShardReply> {
  const shard = data.id;
  const began = performance.now();
  // The usual way meets the same error, and reports it.
  const found = await data
    .of(lookup.from.table)
    .lookUp?.(lookup)
    .catch(() => undefined);
  if (found === undefined) return { is: 'written', shard, files: [] };
  const sent = { shard, node, rows: found.rows.length, bytes: found.bytes, ms: performance.now() - began };
  return { is: 'found', rows: found.rows, sent, isLast: true };
}

/** The query that a shard runs for a fragment. */
async function queryOf(
  data: ShardData,
  fragment: Fragment,
  share: readonly [number, number],
  ctx: JobContext,
): Promise<Bound & Pick<Sent, 'declined'>> {
  const { inDatabase, reads } = fragment;
  const reasons = [];
  try {
    const rows = inDatabase && reads[0] && (await data.of(reads[0].table).delegate?.(inDatabase));
    if (rows) return defining(inDatabase, new Map([[inputName(0), rows]]));
  } catch (error) {
    reasons.push(reasonOf(error));
  }
  const query = await withTables(data, fragment, share, ctx);
  reasons.push(...reads.flatMap(({ table }) => data.of(table).takeReasons?.() ?? []));
  return reasons.length > 0 ? { ...query, declined: [...new Set(reasons)].join('; ') } : query;
}

async function withTables(
  data: ShardData,
  fragment: Fragment,
  share: readonly [number, number],
  ctx: JobContext,
): Promise<Bound> {
  const tables = new Map<string, string>();
  for (const table of new Set(fragment.reads.map((read) => read.table))) {
    const reads = fragment.reads.filter((read) => read.table === table);
    const query = await data.of(table).provide(table, reads, reads[0]?.isWhole ? [0, 1] : share);
    if (query !== undefined) tables.set(table, query);
  }
  for (const [at, parts] of fragment.inputs?.entries() ?? []) {
    const paths = parts.map((bytes) => {
      const path = join(ctx.tmpDir, `${crypto.randomUUID()}.parquet`);
      writeFileSync(path, bytes);
      return path;
    });
    tables.set(inputName(at), `FROM ${readParts(paths)}`);
  }
  return defining(fragment, tables);
}

function defining({ text, values }: Bound, tables: ReadonlyMap<string, string>): Bound {
  const all = Array.from(tables, ([name, query]) => `${quoted(name)} AS NOT MATERIALIZED (${query})`);
  return { text: all.length > 0 ? `WITH ${all.join(', ')} FROM (${text}\n)` : text, values };
}

/** Any caller can send a fragment, and the shard's database may have more than the declared tables. */
async function checkQuery(declaration: Declaration, text: string, inputs: number, ctx: JobContext): Promise<void> {
  const key = `${declaration.id} ${inputs} ${text}`;
  if (allowed.get(key)) return;
  using session = await (await Engine.of(ctx, declaration.settings, { isSealed: false })).connect();
  const [{ tree }, functions] = [
    check(await session.parse(text), [
      ...declaration.tables.keys(),
      ...Array.from({ length: inputs }, (_, at) => inputName(at)),
    ]),
    await session.functions(),
  ];
  const call = nodesIn(tree).find(
    (node) => !/^(version|error|)$/.test(node.function_name ?? '') && !functions.isPortable(node),
  );
  if (call !== undefined) throw badOptions(`A shard does not run ${call.function_name}() for a statement.`);
  allowed.set(key, true, key.length);
}

/** Undefined: it was not finished, since it has outgrown the budget or a table's file has grown. A file without rows counts as empty. */
async function copy(
  { session, files }: ShardData,
  { text, values }: Bound,
  file: string,
  budget: number,
): Promise<{ rows: number; bytes: number } | undefined> {
  const sizeOf = (): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  // Beside the file of an earlier try, DuckDB would write under another name, whose size nobody watches.
  rmSync(file, { force: true });
  let isOver = false;
  const watch = setInterval(() => (isOver ||= sizeOf() > budget) && session.handle.interrupt(), 50);
  try {
    const { rowsChanged: rows } = await session.run(
      `COPY (${text}\n) TO ${literal(file)} (FORMAT parquet, WRITE_BLOOM_FILTER false)`,
      values,
    );
    if (files.isReplaced()) throw new Stale();
    const bytes = rows === 0 ? 0 : sizeOf();
    return bytes > budget ? undefined : { rows, bytes };
  } catch (error) {
    if (isOver || files.hasGrown()) return undefined;
    if (files.hasChanged()) throw new Stale();
    throw isFaultOfStatement(error) ? badOptions(messageOf(error), { cause: error, detail: 'sql' }) : error;
  } finally {
    clearInterval(watch);
  }
}
