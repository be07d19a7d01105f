// Broadcast joins: a small table is planned as if it were whole, so that the shards of a large one can join it. Each shard reads all of it if
// it is files that all nodes see. Otherwise the last stage gathers it first, and sends it with the fragments.
// Sizes are estimates, and may be outdated. They decide only what travels, never the result.
import { readFileSync } from 'node:fs';
import type { Declaration } from './declaration.ts';
import { need } from './declined.ts';
import { sum } from './file-list.ts';
import { isShared } from './file-tables.ts';
import type { Description, Fragment, Typed } from './messages.ts';
import { inputName, withRows } from './parts.ts';
import type { Fetch } from './fetch.ts';
import { type Plan, Planner, type Planning } from './plan.ts';
import { maxCountedBytes, maxSentBytes } from './storage.ts';

/** Fewer bytes reach the last stage sooner than a small table reaches the shards. */
export const largeBytes = 2 ** 20;

/**
 * From this many tables on, DuckDB orders joins greedily. Its estimates for small Parquet files then make cross
 * products seem cheap, and 44 tables of ten rows give billions. So it must read those files first.
 */
export const manyTables = 12;

const maxSharedBytes = 2 ** 25;

const tableSizes = (names: readonly string[], shards: readonly Description[], declaration: Declaration): number[] =>
  names.map((name, at) =>
    sum(shards.slice(0, isShared(declaration, name) ? 1 : undefined).map((shard) => shard.sizes?.[at] ?? NaN)),
  );

/** How many bytes of joined rows a shard may send: about twice its share of the largest table. Undefined: that was too large to count. */
export function joinedBytes(
  names: readonly string[],
  shards: readonly Description[],
  declaration: Declaration,
): number | undefined {
  const isUncounted = (name: string, at: number): boolean =>
    !declaration.files.has(name) && shards.some(({ sizes }) => (sizes?.[at] ?? 0) >= maxCountedBytes);
  if (names.some(isUncounted)) return undefined;
  return (2 * Math.max(largeBytes, ...tableSizes(names, shards, declaration))) / shards.length;
}

/** The tables whose copies for all shards are less than the largest table. None, if a node does not tell sizes. */
export function smallAmong(
  names: readonly string[],
  shards: readonly Description[],
  declaration: Declaration,
  maxBytes: number,
): string[] {
  const sizes = tableSizes(names, shards, declaration);
  const largest = Math.max(...sizes);
  const isLarge = largest >= Math.min(largeBytes, maxBytes);
  return names.filter((name, at) => {
    const size = sizes[at] as number;
    const pays = isShared(declaration, name) ? size <= maxSharedBytes : size <= maxSentBytes && isLarge;
    return pays && size * (shards.length + 1) <= largest;
  });
}

const reads = ({ fragment }: Fetch, name: string): boolean => fragment.reads.some(({ table }) => table === name);

/** @throws Declined if the `original` plan is as good */
export async function planWithSmall(
  original: Plan,
  small: readonly string[],
  planning: Planning,
  results: readonly Typed[],
  declaration: Declaration,
): Promise<Plan> {
  const readsLarge = ({ fragment }: Fetch): boolean =>
    fragment.reads.some(({ table, isWhole }) => !isWhole && !small.includes(table));
  const tables = new Map(planning.tables);
  const apart: string[] = [];
  for (const [name, table] of planning.tables) {
    // One that meets a large table on the shard column stays where it is.
    const travels = original.fetches.some((fetch) => reads(fetch, name) && !readsLarge(fetch));
    if (!table.isSharded || !small.includes(name) || !travels) continue;
    tables.set(name, { ...table, isSharded: false, key: undefined });
    apart.push(name);
  }
  need(apart.length > 0, 'no table is known to be small beside a large one');
  const foreign = planning.foreign?.filter((name) => !apart.includes(name)) ?? [];
  const plan = await new Planner({ ...planning, tables, foreign, original: planning }).rewritten(results);
  const joins = plan?.fetches.filter((fetch) => readsLarge(fetch) && apart.some((name) => reads(fetch, name)));
  need(
    plan && joins?.length,
    `even with all of ${apart.join(', ')}, ${plan?.declined.at(-1)?.reason ?? 'no shard joins it'}`,
  );
  need(
    joins.some(({ fragment }) => fragment.shards === undefined),
    'only some keys of the large table are read',
  );
  const { fetches } = await new Planner(planning).plain();
  const sent = fetches.filter(({ view }) => apart.includes(view) && !isShared(declaration, view));
  return {
    ...plan,
    sent,
    joins: joins.flatMap(({ view, mayMultiply }) => (mayMultiply ? view : [])),
    isTentative: true,
  };
}

/** Gives a fragment the rows of the small tables that it reads. `files`: those of each of `sent`. */
export function withSent(fetch: Fetch, sent: readonly Fetch[], files: readonly (readonly string[])[]): Fragment {
  const inputs: Uint8Array[][] = [];
  let { text, reads: own } = fetch.fragment;
  const isReadFirst = own.length >= manyTables;
  for (const [at, table] of sent.entries()) {
    if (!reads(fetch, table.view)) continue;
    const parts = files[at]?.map((file) => readFileSync(file)) ?? [];
    text = withRows(text, table, parts.length > 0 ? inputName(inputs.push(parts) - 1) : undefined, isReadFirst);
    own = own.filter((read) => read.table !== table.view);
  }
  return { ...fetch.fragment, text, reads: own, inputs };
}
