// The last stage of a SQL statement: plans it, gathers what the shards send, and runs the rest. It is a job, so a node
// removes its files however it ends.
import { createHash } from 'node:crypto';
import { serialize } from 'node:v8';
import { ClusterError, LruCache, messageOf } from '@muster/base';
import { warningFields } from '@muster/rexi';
import type { JobContext } from '@muster/worker/jobs';
import { numbered } from '../statement.ts';
import { type StatementContext, bind, parse } from './binding.ts';
import { withTime } from './clock.ts';
import { withPlaces } from './decimal-places.ts';
import type { Declaration } from './declaration.ts';
import { reasonOf } from './declined.ts';
import { answerDirectly } from './direct.ts';
import { Engine, type Session } from './engine.ts';
import { exchange, sizesOf, type Stage, stageOf } from './exchange.ts';
import { mayExchange } from './exchange-plan.ts';
import { keyFetchesOf, withFewKeys } from './few-keys.ts';
import { ShardGatherer } from './gather.ts';
import { withAdvice } from './file-advice.ts';
import { leftOutBy } from './file-tables.ts';
import { check } from './guard.ts';
import { runInPlace } from './in-place.ts';
import {
  type Description,
  type Explanation,
  failed,
  type Fragment,
  type LastRequest,
  overBudget,
  PartsLost,
  type Reply,
  type Typed,
} from './messages.ts';
import { selectionOf } from './output-columns.ts';
import { bytesOf, readParts, rowsOf } from './parts.ts';
import { isTrusted, type Plan, Planner } from './plan.ts';
import { batchesOf } from './results.ts';
import { type Decision, type Failure, firstTry, next } from './retries.ts';
import { digestOf } from './schema.ts';
import { joinedBytes, largeBytes, manyTables, planWithSmall, smallAmong, withSent } from './small-tables.ts';
import { maxSentBytes } from './storage.ts';
import { isTable, nodesIn, quoted } from './tree.ts';
import { writeResult } from './write-stage.ts';

interface Planned extends Plan {
  readonly columns: readonly Typed[];
  readonly mayExchange: boolean;
  readonly hasManyTables: boolean;
}

// The caches of this process. Each shard checks that its description still holds before it runs a fragment.
const descriptions = new LruCache<string, readonly Description[]>(2 ** 22, 2 ** 22);
const plans = new LruCache<string, Planned>(2 ** 22);

export async function* lastStage(
  declaration: Declaration,
  request: LastRequest,
  ctx: JobContext,
): AsyncGenerator<Reply, void> {
  const context = { declaration, request, parsed: await parse(declaration, numbered(request), ctx), ctx };
  const reason = yield* runInPlace(context);
  if (reason !== undefined) yield* runOnShards(context, reason);
}

/** Tries the statement on the shards until it succeeds, or until `next` gives up. */
async function* runOnShards(context: StatementContext, reason: string): AsyncGenerator<Reply, void> {
  const { declaration, parsed, ctx } = context;
  const { purpose } = context.request;
  const shards = new ShardGatherer(declaration, context.request, ctx);
  const key = JSON.stringify([declaration.id, parsed.tables]);
  let state = firstTry(context.request.without);
  let decision: Decision;
  for (;;) {
    const request = { ...context.request, without: state.without };
    shards.losses = state.losses;
    const kept = state.tries === 1 && declaration.needsShards ? descriptions.get(key) : undefined;
    let described: readonly Description[];
    try {
      described = await shards.describe(parsed.tables, kept);
    } catch (error) {
      [state, decision] = next(state, { step: 'describe', error });
      if (decision.action === 'fail') throw decision.error;
      continue;
    }
    if (kept === undefined) descriptions.set(key, described, serialize(described).length);
    const engine = await Engine.of(ctx, { ...declaration.settings, ...described[0]?.settings }, { isSealed: true });
    const direct = await answerDirectly({ ...context, described, isFresh: kept === undefined, engine, shards });
    if (direct) return yield direct;
    using session = await engine.connect(ctx.signal);
    if (!isTrusted(session)) warnOfVersion(session, ctx);
    let plan: Planned | undefined;
    let ready: Ready;
    const explain = (
      { plan: { last }, queries, exchanges }: Omit<Stage, 'fetched'>,
      notExchanged?: string,
    ): Explanation | undefined =>
      request.explain
        ? {
            way: 'shards',
            reason,
            queries,
            exchanges,
            notExchanged,
            declined: [...state.declined, ...(plan?.declined ?? []), ...declinedByShards(queries)],
            leftOut: leftOutBy(described),
            last: { node: ctx.node, sql: last.text },
          }
        : undefined;
    try {
      const small = request.small ?? smallAmong(parsed.tables, described, declaration, shards.maxBytes);
      const situation = {
        ...context,
        request,
        small,
        described,
        engine,
        session,
        isPlain: state.fault !== undefined,
      };
      plan = await planOf({ ...situation, described: withPlaces(described, parsed.tables, state.places) });
      if (purpose?.is === 'plan') {
        const explanation = explain({ plan, queries: queriesOf(plan, described), exchanges: [] });
        return yield { is: 'plan', head: { columns: plan.columns, explanation }, isLast: true };
      }
      // A wrong column to partition by is refused before any row travels.
      if (purpose?.is === 'write') selectionOf(plan.columns, purpose.output);
      ready = await bringRows(plan, situation, shards, kept === undefined);
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (error instanceof ClusterError && error.code === 'limit') descriptions.delete(key);
      const failure: Failure = plan
        ? { step: 'gather', error, plan }
        : { step: 'plan', error, isCached: kept !== undefined };
      [state, decision] = next(state, failure);
      if (decision.action !== 'fail') continue;
      if (decision.add === 'advice') throw withAdvice(decision.error, parsed.tables, described);
      if (decision.add !== 'explanation' || plan === undefined) throw decision.error;
      const why = plan.mayExchange
        ? (error as ClusterError).text
        : 'no join, group or window has a key that an exchange can use';
      return yield { ...failed(decision.error), explanation: explain(stageOf(plan, []), why), isLast: true };
    }
    const { columns } = plan;
    const { stage, notExchanged } = ready;
    const { last } = stage.plan;
    const text = await withRowsOf(ready, plan.hasManyTables, session);
    // The next statement learns whether the sizes of its tables have changed.
    if (parsed.tables.length > 1 && bytesOf(stage.queries.flatMap((each) => each.shards)) >= largeBytes)
      descriptions.delete(key);
    const head = { columns, explanation: explain(stage, notExchanged) };
    if (purpose?.is === 'write')
      return yield* await writeResult(context, purpose.output, session, { ...last, text }, head);
    return yield* batchesOf(session.api, await session.stream({ ...last, text }), head, context);
  }
}

/** What the shards have kept from their databases, each reason once. */
const declinedByShards = (queries: Explanation['queries']): Plan['declined'] =>
  queries.flatMap(({ sql, shards }) =>
    Array.from(new Set(shards.flatMap(({ declined }) => declined ?? [])), (reason) => ({
      rewrite: 'in the database',
      reason,
      sql,
    })),
  );

/** The queries of a plan that has not run. */
const queriesOf = ({ sent = [], fetches }: Plan, described: readonly Description[]): Explanation['queries'] =>
  [...sent, ...keyFetchesOf(fetches), ...fetches].map(({ view, sql, fragment }) => ({
    name: view,
    sql,
    shards: [],
    asks: fragment.shards ?? described.map(({ shard }) => shard),
  }));

/** Lets the last stage read the rows that have come. Returns its text. */
async function withRowsOf({ stage, files }: Ready, hasManyTables: boolean, session: Session): Promise<string> {
  const { fetches, last, isPlain } = stage.plan;
  const sizes = sizesOf(stage);
  const ctes: string[] = [];
  for (const [at, fetch] of fetches.entries()) {
    const name = quoted(fetch.view);
    const rows = rowsOf(fetch, files[at]?.length ? readParts(files[at]) : undefined);
    if (hasManyTables && (sizes[at] as number) < largeBytes) await session.run(`CREATE TEMP TABLE ${name} AS ${rows}`);
    // Views cost a statement each, but leave the user's own text as it is.
    else if (isPlain) await session.run(`CREATE TEMP VIEW ${name} AS ${rows}`);
    else ctes.push(`${name} AS NOT MATERIALIZED (${rows})`);
  }
  if (ctes.length === 0) return last.text;
  return last.text.replace(
    /^(?:WITH( RECURSIVE)? )?/,
    (own, recursive = '') => `WITH${recursive} ${ctes.join(', ')}${own ? ',' : ''} `,
  );
}

function warnOfVersion({ api }: Session, ctx: JobContext): void {
  ctx.log(
    `${ctx.node} has DuckDB ${api.version()}, but statements can be split only with 2.0. So shards send all rows of the columns that are used. Install @duckdb/node-api 2.0.`,
    warningFields({ code: 'MUSTER_SQL_VERSION' }),
  );
}

interface Situation extends StatementContext {
  readonly small: readonly string[];
  readonly described: readonly Description[];
  readonly engine: Engine;
  /** It will run the last stage. */
  readonly session: Session;
  readonly isPlain: boolean;
}

interface Ready {
  readonly stage: Stage;
  /** For each fetch of its plan. */
  readonly files: readonly (readonly string[])[];
  readonly notExchanged: string | undefined;
}

/** Lets the shards write their rows, and the nodes exchange them if that pays. The rest comes to this node. */
async function bringRows(plan: Planned, situation: Situation, shards: ShardGatherer, isFresh: boolean): Promise<Ready> {
  const { declaration, request, parsed, described, engine } = situation;
  const nodeCount = request.placement?.nodeCount ?? described.length;
  const { sent = [] } = plan;
  const early = [...sent, ...keyFetchesOf(plan.fetches)];
  const small = await shards.gather(
    parsed.tables,
    described,
    isFresh,
    early.map(({ fragment }) => fragment),
  );
  if (small.some(({ parts }) => bytesOf(parts) > 2 * maxSentBytes))
    throw new ClusterError('limit', 'A table that seemed small is too large to be sent to the shards.');
  const smallFiles = await shards.fetch(small);
  const filesOf = new Map(early.map((fetch, at) => [fetch, smallFiles[at] ?? []]));
  const fragments: Fragment[] = [];
  for (const fetch of plan.fetches)
    fragments.push({
      ...withSent({ ...fetch, fragment: await withFewKeys(fetch, filesOf, situation.session) }, sent, smallFiles),
      paysUpTo: plan.joins?.includes(fetch.view) ? joinedBytes(parsed.tables, described, declaration) : undefined,
    });
  const first = stageOf(
    plan,
    await shards.gather(parsed.tables, described, isFresh, fragments, plan.mayExchange ? nodeCount : 1),
  );
  const settings = { ...declaration.settings, ...described[0]?.settings };
  const context = { ...situation, shards, nodeCount, settings, results: plan.columns, without: request.without ?? [] };
  const { stage, failure } = plan.mayExchange ? await exchange(first, context, engine) : { stage: first };
  const sizes = sizesOf(stage);
  if (sizes.reduce((sum, size) => sum + size, 0) > shards.maxBytes) {
    if (failure instanceof ClusterError && /^(bad_options|limit)$/.test(failure.code)) throw failure;
    // A node may have been lost, whose shards have other replicas.
    if (failure instanceof ClusterError && shards.losses === 0) throw new PartsLost();
    throw overBudget(fragments[sizes.indexOf(Math.max(...sizes))] as Fragment, shards.maxBytes, failure);
  }
  return {
    stage: { ...stage, queries: [...stageOf({ ...plan, fetches: early }, small).queries, ...stage.queries] },
    files: await shards.fetch(stage.fetched),
    notExchanged: failure === undefined ? undefined : messageOf(failure),
  };
}

async function planOf(situation: Situation): Promise<Planned> {
  const { declaration, request, parsed, described, isPlain } = situation;
  if (parsed.readsClock) return makePlan(situation);
  const all = serialize([
    declaration.id,
    request.texts,
    request.values,
    request.without,
    isPlain,
    situation.small,
    described.map(digestOf),
  ]);
  const key = createHash('sha256').update(all).digest('base64');
  let plan = plans.get(key);
  if (plan === undefined) plans.set(key, (plan = await makePlan(situation)), serialize(plan).length);
  return plan;
}

async function makePlan(situation: Situation): Promise<Planned> {
  const { declaration, request, described, engine, session: running, isPlain } = situation;
  const { without = [] } = request;
  // A statement that does not bind would spoil the transaction of the other session.
  using session = await engine.connect();
  const { text, values, parsed, binder, tables, columns } = await bind(situation, described, session);
  let { tree } = parsed;
  if (parsed.readsClock) {
    await running.run('BEGIN');
    tree = await withTime(
      tree,
      running,
      [...tables.values()].flatMap((table) => table.columns.map(({ name }) => name)),
    );
  }
  const statement = { text, values, ...check(tree, [...declaration.tables.keys()]) };
  const isForeign = declaration.connections?.driver.dialect !== 'duckdb';
  const planning = {
    session,
    binder,
    functions: await session.functions(),
    statement,
    tables,
    shards: described,
    without,
    foreign: isForeign ? parsed.tables.filter((table) => !declaration.files.has(table)) : [],
  };
  const planner = new Planner(planning);
  const rewritten = isPlain || without.includes('all') ? undefined : await planner.rewritten(columns);
  let plan = rewritten ?? (await planner.plain());
  const sharded = [...tables.values()].filter(({ isSharded }) => isSharded);
  try {
    if (!plan.isPlain && plan.fetches.length > 1 && sharded.length > 1 && !without.includes('small'))
      plan = await planWithSmall(plan, situation.small, planning, columns, declaration);
  } catch (error) {
    plan = { ...plan, declined: [...plan.declined, { rewrite: 'small table', reason: reasonOf(error) }] };
  }
  return {
    ...plan,
    columns,
    mayExchange: !without.includes('exchange') && (await mayExchange(plan, session)),
    hasManyTables: nodesIn(tree).filter(isTable).length >= manyTables,
  };
}
