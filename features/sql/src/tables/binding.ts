// Checks a statement against the declared tables, in a DuckDB without their rows. Both ways to run it begin here.
import { LruCache } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { bindingOf, hasDate } from '../duckdb-parameters.ts';
import { numbered, Sql } from '../statement.ts';
import { Binder } from './binder.ts';
import { readsClock } from './clock.ts';
import { checkColumnUses } from './column-uses.ts';
import type { Declaration } from './declaration.ts';
import { Engine, type Session } from './engine.ts';
import { restrictionsOfFiles, withCommonTypes } from './file-columns.ts';
import { unorderedCalls } from './functions.ts';
import { check } from './guard.ts';
import { sortedByLanguage } from './language-order.ts';
import type { Bound, Description, LastRequest, TableFacts, Typed } from './messages.ts';
import { type Table, unified } from './schema.ts';
import type { Query } from './tree.ts';

interface Parsed {
  readonly tree: Query;
  readonly tables: readonly string[];
  readonly readsClock: boolean;
  readonly unorderedCalls: readonly string[];
}

export interface StatementContext {
  readonly declaration: Declaration;
  readonly request: LastRequest;
  readonly parsed: Parsed;
  readonly ctx: JobContext;
}

interface Binding extends Bound {
  readonly parsed: Parsed;
  readonly binder: Binder;
  readonly tables: ReadonlyMap<string, Table>;
  readonly columns: readonly Typed[];
}

const statements = new LruCache<string, Parsed>(2 ** 19);

export async function parse({ id, settings, tables }: Declaration, text: string, ctx: JobContext): Promise<Parsed> {
  let parsed = statements.get(id + text);
  if (parsed === undefined) {
    using session = await (await Engine.of(ctx, settings, { isSealed: false })).connect();
    const tree = await session.parse(text);
    parsed = {
      tree,
      tables: check(tree, [...tables.keys()]).tables,
      readsClock: readsClock(tree),
      unorderedCalls: unorderedCalls(tree),
    };
    statements.set(id + text, parsed, 100 + text.length);
  }
  return parsed;
}

/** @throws DuckDB's own errors, before any row is read */
export async function bind(
  context: StatementContext,
  described: readonly Description[],
  session: Session,
): Promise<Binding> {
  const { declaration, request, parsed, ctx } = context;
  const binder = new Binder(session, [declaration.settings, described[0]?.settings], parsed.tree, request.values);
  const tables = new Map<string, Table>();
  for (const [at, name] of parsed.tables.entries()) {
    const own = described.map(({ shard, tables: all }) => [shard, all[at] as TableFacts] as const);
    const facts = withCommonTypes(name, own, declaration.files.get(name)?.options);
    const table = await unified(session, name, declaration.tables.get(name), facts);
    binder.declare(name, table.columns);
    tables.set(name, { ...table, restrictions: [...(table.restrictions ?? []), ...restrictionsOfFiles(table, facts)] });
  }
  const isRestricted = [...tables.values()].some(({ restrictions }) => restrictions?.length);
  const tree = isRestricted ? check(parsed.tree, [...declaration.tables.keys()]).tree : undefined;
  const hasCollation = declaration.settings['default_collation'] !== undefined;
  // This comes before DuckDB's own errors, which do not say why a column is text.
  const sortings = tree && checkColumnUses(tree, request.values, tables, hasCollation);
  const exact = await withInstants(request, session, binder);
  if (exact)
    return bind(
      { ...context, request: exact, parsed: await parse(declaration, numbered(exact), ctx) },
      described,
      session,
    );
  const statement = { text: numbered(request), values: request.values };
  const columns = await binder.describe(statement);
  if (!tree || !sortings) return { ...statement, parsed, binder, tables, columns };
  const sorted = await sortedByLanguage(session, tree, statement, sortings, (each) => binder.tryDescribe(each));
  return { ...sorted, parsed: await parse(declaration, sorted.text, ctx), binder, tables, columns };
}

/** A Date is bound as a timestamp in UTC. Where the session's zone would shift that, it becomes a text with a cast. Undefined: none does. */
async function withInstants(
  request: LastRequest,
  { api, handle }: Session,
  binder: Binder,
): Promise<LastRequest | undefined> {
  const { texts, values } = request;
  if (!values.some(hasDate)) return undefined;
  await binder.flush();
  const [, , types = []] = await bindingOf(api, handle, new Sql(texts, values));
  const casts = types.map((type) => (String(type).startsWith(String(api.TIMESTAMPTZ)) ? `::${String(type)} ` : ''));
  if (casts.every((cast) => cast === '')) return undefined;
  const textOf = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(textOf) : ((value as Date | null)?.toISOString() ?? null);
  return {
    ...request,
    texts: texts.map((text, at) => (casts[at - 1] ?? '') + text),
    values: values.map((value, at) => (casts[at] === '' ? value : textOf(value))),
  };
}
