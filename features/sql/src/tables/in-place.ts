// Runs the statement's own text in this executor, over views of all the data. If it fails before the first row, the shards run the statement.
import { statSync } from 'node:fs';
import { type ClusterError, LruCache, messageOf } from '@muster/base';
import { load, settingsForWriting } from '../load-duckdb.ts';
import { type StatementContext, bind } from './binding.ts';
import type { Declaration } from './declaration.ts';
import { Engine, type Session } from './engine.ts';
import { isShared, leftOutBy, withProofs } from './file-tables.ts';
import {
  type Answer,
  type Bound,
  type Description,
  type KnownFiles,
  type Rows,
  type Shard,
  Stale,
} from './messages.ts';
import { atShard, checkHeld } from './other-shards.ts';
import { compareIds, hasAll } from './placement.ts';
import { SandboxedDuckDb, versionOf } from './sandboxed-duckdb.ts';
import { batchesOf } from './results.ts';
import { asUnified, projection, type Table } from './schema.ts';
import { ShardData, type Stored } from './shard-data.ts';
import { isSelect, quoted } from './tree.ts';
import { writeResult } from './write-stage.ts';

/** Up to this many bytes of files, other nodes would not save the time that it takes to ask them. */
const smallBytes = 2 ** 23;

/** The settings of a database that bound what DuckDB uses. */
const resources = /^((worker_)?threads|memory_limit|max_memory|temp_directory|max_temp_directory_size)$/i;

/** The rows of a table at one replica. */
interface Source {
  readonly table: string;
  readonly data: ShardData;
  /** Undefined: the table is declared as files. */
  readonly stored: Stored | undefined;
}

/** The descriptions of some tables by the replicas of this node. */
interface Survey {
  readonly replicas: readonly ShardData[];
  readonly described: readonly Description[];
  readonly sources: readonly Source[];
  readonly paths: readonly string[];
  /** Whether no database has been written since. */
  readonly isCurrent: () => boolean;
}

interface Attempt extends StatementContext {
  /** The replicas of an earlier run, whose lists of files this one keeps. */
  readonly earlier: readonly ShardData[];
  /** Whether it reads copies of the files. */
  readonly takesSnapshot: boolean;
}

/** Cached surveys. Only those of tables in databases are kept, since files are listed for each statement. */
const surveys = new LruCache<string, Survey>(2 ** 12);

/** Returns why it has not run the statement. Undefined: it has. */
export async function* runInPlace(context: StatementContext): AsyncGenerator<Answer, string | undefined> {
  let last: Answer | undefined;
  let attempt: Attempt = { ...context, earlier: [], takesSnapshot: false };
  for (let tries = 1; ; tries += 1) {
    const opened: ShardData[] = [];
    try {
      for await (last of run(attempt, opened, last as Rows | undefined)) {
        tries = 1;
        yield last;
      }
      return undefined;
    } catch (error) {
      context.ctx.signal.throwIfAborted();
      if (error instanceof Stale && tries < 4)
        attempt = { ...context, earlier: last ? opened : [], takesSnapshot: true };
      // The shards would write the same files.
      else if (last === undefined && (error as ClusterError).detail !== 'output')
        return messageOf(error).split('\n')[0];
      else throw error;
    }
  }
}

/** `sent`: the last batch of a run whose files have changed. */
async function* run(context: Attempt, opened: ShardData[], sent: Rows | undefined): AsyncGenerator<Answer, void> {
  const { request, ctx } = context;
  const { purpose } = request;
  const { sandbox, statement, replicas, described } = await prepare(context, opened).finally(async () => {
    for (const data of opened) await data[Symbol.asyncDispose]();
  });
  const report = (done: number): unknown =>
    request.reportsProgress && ctx.progress({ done, total: replicas.length, bytes: 0 });
  using session = await sandbox.engine.connect(ctx.signal);
  const threads = request.explain ? await session.value<number>("current_setting('threads')::INTEGER") : 0;
  const last = {
    node: ctx.node,
    sql: statement.text,
    threads,
    ...(purpose?.is === 'plan' && { steps: await stepsOf(statement, session) }),
  };
  const explanation = request.explain
    ? { way: 'one executor' as const, queries: [], leftOut: leftOutBy(described), last }
    : undefined;
  const head = { columns: statement.columns, explanation };
  if (purpose?.is === 'plan') return yield { is: 'plan', head, isLast: true };
  const hasChanged = (): boolean => opened.some(({ files }) => files.hasChanged());
  const hasReadOthers = (): boolean => opened.some(({ files }) => files.isReplaced() || files.hasGrown());
  report(0);
  if (purpose?.is === 'write') {
    const replies = await writeResult(context, purpose.output, session, statement, head).catch((error: Error) =>
      Promise.reject(hasChanged() ? new Stale() : error),
    );
    if (hasReadOthers()) throw new Stale();
    report(replicas.length);
    return yield* replies;
  }
  // A plan over other files could outlast their contents.
  const isRepeatable = !context.parsed.tables.some((table) => context.declaration.files.has(table));
  using prepared = isRepeatable ? await sandbox.statements.take(statement, ctx.signal) : undefined;
  const result = await (prepared?.stream() ?? session.stream(statement));
  report(replicas.length);
  // DuckDB opens each file by its name when it gets there. To sort or group, it has read them all before the first row.
  const { tree } = context.parsed;
  const isReading =
    !tree.modifiers.some(({ type }) => type === 'ORDER_MODIFIER') && !(isSelect(tree) && tree.group_sets.length > 0);
  const isExposed = isReading && opened.some(({ files }) => files.isExposed());
  const batches = batchesOf(session.api, result, head, context, sent);
  // Rows wait here until the files are known to be those that were listed. With many files, that takes longer than a batch.
  const held: Rows[] = [];
  let checkAt = 0;
  try {
    for await (const rows of batches) {
      // A caller may take any time over a long result, so that is read from copies.
      if (isExposed && !rows.isLast && !context.takesSnapshot) throw new Stale();
      held.push(rows);
      if (isExposed && !rows.isLast && performance.now() < checkAt) continue;
      const began = performance.now();
      const mayDiffer = isReading || checkAt === 0;
      if (mayDiffer && hasReadOthers()) throw new Stale();
      checkAt = began + 10 * (performance.now() - began);
      yield* held.splice(0);
    }
    prepared?.keep();
  } catch (error) {
    throw hasChanged() ? new Stale() : error;
  }
}

async function stepsOf({ text, values }: Bound, session: Session): Promise<string> {
  const rows = await session.rows<{ explain_value: string }>(`EXPLAIN (FORMAT text)\n${text}`, values);
  return rows.map((row) => row.explain_value.trimEnd()).join('\n');
}

/** Makes the views. It adds the replicas that it opens to `opened`. @throws the reason why the shards must run the statement */
async function prepare(context: Attempt, opened: ShardData[]) {
  const { declaration, request, parsed, ctx } = context;
  const { needsShards, connections } = declaration;
  const { dialect = 'duckdb', settings: ofDatabase = {} } = connections?.driver ?? {};
  const shards = (needsShards ? (request.placement?.shards ?? []) : []).toSorted((a, b) => compareIds(a.id, b.id));
  if (request.without !== undefined) throw new Error('the request forbids it');
  if (dialect !== 'duckdb') throw new Error(`the shards are in ${dialect}`);
  // The views are unions, of which DuckDB's `last` sees only the first branch. The rows that shards send are read in one scan.
  if (parsed.unorderedCalls.includes('last')) throw new Error('last() has no ORDER BY');
  if (needsShards && (shards.length === 0 || !hasAll(ctx.node, shards)))
    throw new Error(`${ctx.node} is not known to have all shards`);
  const isAlone = needsShards ? shards.every(({ nodes }) => nodes.length === 1) : request.placement?.nodeCount === 1;

  const key = JSON.stringify([declaration.id, parsed.tables, shards.map(({ id }) => id), isAlone]);
  const kept = surveys.get(key);
  const survey = kept?.isCurrent() ? kept : await surveyOf(context, shards, isAlone, opened);
  const { replicas, described, sources, paths } = survey;
  if (connections && sources.every(({ stored }) => stored)) surveys.set(key, survey, replicas.length);

  const meaning = { ...declaration.settings, ...described[0]?.settings };
  const bounds = Object.entries(ofDatabase).filter(([name]) => resources.test(name));
  const forWriting = request.purpose?.is === 'write' && settingsForWriting(await load());
  const settings = { ...forWriting, ...Object.fromEntries(bounds), ...meaning };
  const isParallel = isAlone && parsed.unorderedCalls.length === 0;
  const sandbox = await SandboxedDuckDb.of(ctx, declaration.id, { settings, paths, isParallel });
  // A database has more than its declared tables, such as macros. So the statement must bind where none is attached.
  const empty = connections ? await Engine.of(ctx, meaning, { isSealed: true }) : sandbox.engine;
  using binding = await empty.connect();
  const statement = await bind(context, described, binding);
  using session = await sandbox.engine.connect(ctx.signal);
  for (const table of statement.tables.values()) {
    const queries = [];
    for (const source of sources)
      if (source.table === table.name) queries.push(await queryOf(source, table, sandbox, session));
    const rows = `${projection(table.columns, ({ name }) => quoted(name))} FROM (${queries.join(' UNION ALL ')})`;
    await sandbox.define(session, table.name, rows);
  }
  if (!survey.isCurrent()) throw new Error('a shard was written meanwhile');
  checkHeld(ctx, shards);
  return { sandbox, statement, replicas, described };
}

async function surveyOf(
  { declaration, parsed, ctx, earlier, takesSnapshot }: Attempt,
  shards: readonly Shard[],
  isAlone: boolean,
  opened: ShardData[],
): Promise<Survey> {
  const described: Description[] = [];
  const known: KnownFiles[] = [];
  const sources: Source[] = [];
  const sizes = new Map<string, number>();
  for (const context of declaration.needsShards ? shards.map((shard) => atShard(ctx, shard)) : [ctx]) {
    const data = await ShardData.open(withoutKeys(declaration), context, known);
    const previous = earlier[opened.length];
    if (previous) data.files.continueAfter(previous.files);
    if (takesSnapshot) data.files.takeSnapshot();
    opened.push(data);
    const description = await data.describe(parsed.tables);
    described.push(description);
    if (JSON.stringify(description.settings) !== JSON.stringify(described[0]?.settings))
      throw new Error('the settings of the shards differ');
    for (const table of parsed.tables) {
      const isSameEverywhere = declaration.tables.get(table) === undefined || isShared(declaration, table);
      if (isSameEverywhere && opened.length > 1) continue;
      const stored = declaration.files.has(table) ? undefined : await data.locate(table);
      const files = stored ? [{ path: stored.path, size: statSync(stored.path).size }] : data.files.filesOf(table);
      // Only the node can tell a replica without rows from one whose disk was lost.
      if (files.length === 0) throw new Error(`"${table}" is a view, or has no file on shard ${data.id}`);
      for (const { path, size } of files) sizes.set(path, size);
      sources.push({ table, data, stored });
    }
    if (!isAlone && [...sizes.values()].reduce((sum, size) => sum + size, 0) > smallBytes)
      throw new Error('other nodes can share the work');
  }
  // One replica's files may prove the format of another one's dates.
  known.push(...withProofs([], parsed.tables, described));
  const versions = (): string => sources.map(({ stored }) => stored && versionOf(stored.path)).join();
  const before = versions();
  const isCurrent = (): boolean => !opened.some((data) => data.isReplaced) && versions() === before;
  return { replicas: opened, described, sources, paths: [...sizes.keys()], isCurrent };
}

/** No sample of a shard column is needed here. */
const withoutKeys = (declaration: Declaration): Declaration => ({
  ...declaration,
  tables: new Map(Array.from(declaration.tables, ([name, key]) => [name, key && null])),
});

async function queryOf(
  { data, stored }: Source,
  table: Table,
  sandbox: SandboxedDuckDb,
  session: Session,
): Promise<string> {
  const { name, columns, isUniform } = table;
  const own = stored
    ? `FROM ${await sandbox.attach(session, stored.path)}.${quoted(stored.schema)}.${quoted(name)}`
    : await data.files.provide(name, [{ table: name, columns, conditions: [] }], [0, 1]);
  return isUniform ? `(${own})` : `(WITH ${quoted(name)} AS NOT MATERIALIZED (${own}) ${asUnified(table)})`;
}
