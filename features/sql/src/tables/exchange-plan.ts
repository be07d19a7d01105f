// Plans the last stage once more, as if the rows that it reads were tables that are sharded by the columns that it needs.
// Each bucket is a shard of those, and gets the other tables whole.
import { Binder } from './binder.ts';
import type { Session, Settings } from './engine.ts';
import { type Hashed, type Keys, keysFor } from './exchange-keys.ts';
import { check } from './guard.ts';
import type { Bound, Rewrite, Typed } from './messages.ts';
import { indexOf, NameResolver } from './name-resolver.ts';
import { bucketColumn, inputName } from './parts.ts';
import type { Fetch } from './fetch.ts';
import { type Plan, Planner } from './plan.ts';
import { cast, noRows, type Table } from './schema.ts';
import { gathered } from './splits.ts';
import { type Expression, folded, isColumn, quoted, replaced } from './tree.ts';

export interface Replanning {
  readonly session: Session;
  readonly settings: Settings;
  /** The columns of the statement. */
  readonly results: readonly Typed[];
  readonly without: readonly Rewrite[];
}

/** One exchange, and what follows it. */
export interface Step {
  /** The fetches of the earlier plan, under the names that the new one has for them. */
  readonly inputs: readonly Fetch[];
  /** For each input, the columns to hash and the type in which they meet. Undefined: each bucket gets all its rows. */
  readonly keys: readonly (Key | undefined)[];
  readonly plan: Plan;
}

export interface Key {
  readonly columns: readonly Hashed[];
  /** Undefined: each column has its own. */
  readonly type: string | undefined;
  /** Of any column that they meet. */
  readonly collation: string | undefined;
  /** Equal for inputs that meet. */
  readonly domain: string;
  /** It serves only a join, in which a null has no partner. */
  readonly spreadsNulls: boolean;
}

/** The most proposals that are tried. Each costs as much as planning a statement. */
const maxProposals = 4;

export async function mayExchange(plan: Plan, session: Session): Promise<boolean> {
  return !plan.isPlain && (await proposalsIn(plan.last, plan.fetches, session)).length > 0;
}

/**
 * Yields the exchanges after which buckets can do a part of the last stage. Those that spread the most bytes come
 * first.
 */
export async function* stepsFor(
  plan: Plan,
  sizes: readonly number[],
  round: number,
  replanning: Replanning,
): AsyncGenerator<Step, void> {
  const { session } = replanning;
  const { inputs, last } = renamed(plan, round) ?? {};
  if (inputs === undefined || last === undefined) return;
  const bytes = new Map(inputs.map(({ view }, at) => [view, sizes[at] ?? 0]));
  const proposals = await proposalsIn(last, inputs, session);
  let hasStep = false;
  // A join alone leaves the rest to a further exchange, so it is the last resort.
  for (const splitsJoins of [false, true]) {
    for (const choice of choicesOf(proposals, bytes)) {
      const keys = await keysOf(inputs, choice, proposals, session);
      const next = await replan(inputs, keys, last, { ...replanning, splitsJoins });
      hasStep ||= next !== undefined;
      if (next !== undefined) yield { inputs, keys, plan: next };
    }
    if (hasStep) return;
  }
}

/** Each choice has proposals without a common table. One that divides only small tables is not worth trying. */
function choicesOf(proposals: readonly Keys[], bytes: ReadonlyMap<string, number>): Keys[][] {
  const sizeOf = (keys: Keys): number => [...keys.keys()].reduce((sum, view) => sum + (bytes.get(view) ?? 0), 0);
  const spelled = (keys: Keys): string => JSON.stringify([...bytes.keys()].map((view) => keys.get(view)));
  const sorted = [...new Map(proposals.map((keys) => [spelled(keys), keys])).values()].sort(
    (a, b) => sizeOf(b) - sizeOf(a),
  );
  const alone = sorted.filter((keys) => sizeOf(keys) >= Math.max(...bytes.values()) / 2).slice(0, maxProposals);
  // Independent parts of a statement, such as those of a UNION, each have their own.
  const together: Keys[] = [];
  for (const keys of sorted)
    if (![...keys.keys()].some((view) => together.some((other) => other.has(view)))) together.push(keys);
  return [...(together.length > 1 ? [together] : []), ...alone.map((keys) => [keys])];
}

/**
 * Gives a plan's generated names a prefix for this round, since the planner generates the same ones each time.
 * Undefined: the statement already uses that prefix.
 */
function renamed({ fetches, last }: Plan, round: number): { inputs: Fetch[]; last: Bound } | undefined {
  const prefix = `muster${round}_`;
  const names = fetches.flatMap(({ columns }) => columns.map(({ name }) => name));
  if ([last.text, ...names].some((text) => folded(text).includes(prefix))) return undefined;
  const rename = (text: string): string => text.replaceAll(/muster_(?=\d|with_|rows_)/g, prefix);
  const inputs = fetches.map((fetch) => ({
    ...fetch,
    view: rename(fetch.view),
    columns: fetch.columns.map((column) => ({ ...column, name: rename(column.name) })),
    sent: fetch.sent.map(rename),
  }));
  return { inputs, last: { ...last, text: rename(last.text) } };
}

function tablesOf(inputs: readonly Fetch[], keys: Step['keys']): Map<string, Table> {
  const tables = inputs.map(({ view: name, columns }, at): Table => {
    const together = keys[at]?.columns.map((column) => folded(column.name));
    const domain = keys[at]?.domain ?? '';
    const key =
      together?.length === 1
        ? { column: together[0] as string, domain, hasNulls: true, followsRing: false }
        : undefined;
    return {
      name,
      columns,
      isSharded: together !== undefined,
      isUniform: true,
      key,
      formulas: new Map(keys[at]?.columns.flatMap((each) => (each.formula ? [[each.name, each.formula]] : []))),
      together: keys[at]?.spreadsNulls ? undefined : together,
    };
  });
  return new Map(tables.map((table) => [table.name, table]));
}

async function proposalsIn({ text, values }: Bound, inputs: readonly Fetch[], session: Session): Promise<Keys[]> {
  const tables = tablesOf(inputs, []);
  const { tree, ctes } = check(await session.parse(text), [...tables.keys()]);
  return keysFor(tree, values, new NameResolver(tables, ctes), session);
}

async function keysOf(
  inputs: readonly Fetch[],
  choice: readonly Keys[],
  proposals: readonly Keys[],
  session: Session,
): Promise<Step['keys']> {
  const found = new Map<string, Key>();
  for (const [at, keys] of choice.entries()) {
    const all = [...keys.values()].flat();
    const [common] =
      keys.size > 1 ? await session.describe(all.map((column) => noRows([column])).join(' UNION ALL ')) : [];
    const collation = common && all.find((column) => column.collation)?.collation;
    for (const [view, columns] of keys) {
      const isGrouped = proposals.some(
        (other) => other.size === 1 && columns.every((column) => other.get(view)?.includes(column)),
      );
      found.set(view, { columns, type: common?.type, collation, domain: `exchange ${at}`, spreadsNulls: !isGrouped });
    }
  }
  return inputs.map(({ view }) => found.get(view));
}

/** Undefined: the buckets would only pass their rows on. */
async function replan(
  inputs: readonly Fetch[],
  keys: Step['keys'],
  last: Bound,
  { session, settings, results, without, splitsJoins }: Replanning & { readonly splitsJoins: boolean },
): Promise<Plan | undefined> {
  const tables = tablesOf(inputs, keys);
  const statement = { ...last, ...check(await session.parse(last.text), [...tables.keys()]) };
  const binder = new Binder(session, settings, statement.tree, statement.values);
  for (const { name, columns } of tables.values()) binder.declare(name, columns);
  const shards = [{ shard: 0, range: undefined, settings, tables: [] }];
  const functions = await session.functions();
  const plan = await new Planner({
    session,
    binder,
    functions,
    statement,
    tables,
    shards,
    without,
    splitsJoins,
    keepsCollations: true,
  }).rewritten(results);
  for (const { sql, fragment } of plan?.fetches ?? [])
    if (
      fragment.shards === undefined &&
      (await proposalsIn({ text: sql, values: fragment.values }, inputs, session)).length > 0
    )
      return plan;
  return undefined;
}

/** The query that gives each row of an input its bucket. DuckDB's tables use the plain hash, whose last bits must not all be alike. */
export async function splitOf(
  input: Fetch,
  { columns, type, collation, spreadsNulls }: Key,
  buckets: number,
  { session, values }: { readonly session: Session; readonly values: readonly unknown[] },
): Promise<Bound> {
  const read = (column: Typed): string => cast(gathered(input.sent.indexOf(column.name)), { type: column.type });
  const met = columns.map((column) => {
    // A formula may fail for a row that a join or filter would drop. If the row counts, its bucket fails instead.
    const value = column.formula ? `TRY(${column.name})` : read(column);
    return comparedAs(type === undefined ? value : cast(value, { type }), collation ?? column.collation);
  });
  const hash = `hash(hash(${met.join(', ')}))`;
  const place = spreadsNulls ? `if(${met[0]} IS NULL, (row_number() OVER ())::UBIGINT, ${hash})` : hash;
  const text = `SELECT *, (${place} % ${buckets})::USMALLINT AS ${bucketColumn} FROM ${inputName(0)}`;
  if (!columns.some(({ formula }) => formula)) return { text, values: [] };
  const operands = await session.expressions(input.columns.map(read));
  const filled = (node: Expression): unknown =>
    isColumn(node) ? { ...operands[indexOf(node)], alias: node.alias } : undefined;
  const formulaOf = (node: Expression): unknown =>
    replaced(columns.find(({ name }) => name === node.column_names?.[0])?.formula, filled);
  return session.print(replaced(await session.parse(text), formulaOf), values);
}

const foldings = new Map([
  ['nocase', 'lower'],
  ['noaccent', 'strip_accents'],
]);

/** The expression that DuckDB compares in place of a text, since its hash ignores collations. It folds from the right, and then applies a language. */
function comparedAs(text: string, collation = ''): string {
  const names = [...new Set(folded(collation).split('.'))].filter((name) => !/^(binary|c|posix|)$/.test(name));
  const others = names.filter((name) => !foldings.has(name));
  return [
    ...names.toReversed().flatMap((name) => foldings.get(name) ?? []),
    ...others.map((name) => (name === 'nfc' ? 'nfc_normalize' : `collate_${name.replace('icu_', '')}`)),
  ].reduce((value, name) => `${quoted(name)}(${value})`, text);
}
