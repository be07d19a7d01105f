/** The jobs module of the nodes of `muster-differ`. Each job does what its arguments describe. */
import type { Actor } from '@muster/actor';
import type { JobContext } from '@muster/worker/jobs';
import { actor } from '@muster/actor';
import { job, partials } from '@muster/worker/jobs';
import { average, count, distinct, frequent, max, min, quantiles, sum, top } from '@muster/rexi/reduction';
import type { ObjectRef } from '@muster/store';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Query, Script } from './program.ts';
import type { Sale } from './sales.ts';
import { salesOf, salesOrder } from './sales.ts';
import { follow, type Surroundings } from './script.ts';
import type { Spec } from './values.ts';
import { make } from './values.ts';

/** The arguments of a job that follows a script. */
export interface Order {
  readonly script: Script;
  readonly given?: unknown;
  /** The field of the job context that contains the number of its part. Default: it is part 0. */
  readonly by?: 'shard' | 'part' | 'node' | undefined;
}

function partOf(by: Order['by'], { shard, part, node }: JobContext): number {
  if (by === 'shard') return Number(shard?.id);
  if (by === 'part') return Number(part);
  return by === 'node' ? Number(node.slice(1)) - 1 : 0;
}

function around({ given, by }: Order, ctx: JobContext): Surroundings {
  const say = (value: unknown): void => {
    ctx.progress(value);
    ctx.log('said', { value });
  };
  return { part: partOf(by, ctx), given, signal: ctx.signal, say };
}

async function* runRows(order: Order, ctx: JobContext): AsyncGenerator<unknown, void> {
  yield* follow(order.script, around(order, ctx));
}

async function runList(order: Order, ctx: JobContext): Promise<unknown[]> {
  const all: unknown[] = [];
  for await (const value of runRows(order, ctx)) all.push(value);
  return all;
}

type Made = ReturnType<typeof job>;

export const rows: Made = job({ run: runRows });
export const ownRows: Made = job({ isolation: 'exclusive', run: runRows });
export const list: Made = job({ run: runList });
export const sharedList: Made = job({ isolation: 'shared', run: runList });
export const inlineList: Made = job({ isolation: 'inline', run: runList });

export interface Measured extends Pick<Order, 'by'> {
  readonly numbers: readonly (number | null)[];
  readonly groups: number;
  readonly parts: number;
}

/** Counts and measures groups of numbers. Each of n parts has every n-th number. */
export async function* measured(
  { numbers, groups, parts, by }: Measured,
  ctx: JobContext,
): AsyncGenerator<unknown, void> {
  const own = numbers.flatMap((n, at) => (at % parts === partOf(by, ctx) ? [{ n, group: at % groups }] : []));
  const of = {
    rows: count(),
    sum: sum(({ n }: { n: number | null }) => n ?? 0),
    least: min(({ n }: { n: number | null }) => n),
    most: max(({ n }: { n: number | null }) => n),
  };
  yield* partials(ctx, own, { by: ({ group }) => [group % 2, group], of });
}

export interface Queried extends Pick<Measured, 'by' | 'parts'> {
  readonly query: Query;
}

function ownSales({ query, parts, by }: Queried, ctx: JobContext): Sale[] {
  return salesOf(query).filter((_, at) => at % parts === partOf(by, ctx));
}

export const sales: Made = job({
  resumable: true,
  async *run(args: Queried, ctx: JobContext): AsyncGenerator<unknown, void> {
    const order = salesOrder(args.query);
    const after = ctx.startAfter as Sale | undefined;
    if (after !== undefined && !(after.day instanceof Date))
      throw new Error('The bookmark has lost the type of a date.');
    yield* ownSales(args, ctx)
      .sort(order)
      .filter((sale) => after === undefined || order(sale, after) > 0);
  },
});

export async function* salesByDay(args: Queried, ctx: JobContext): AsyncGenerator<unknown, void> {
  yield* partials(ctx, ownSales(args, ctx), {
    by: ({ day, shop }) => [day, shop],
    of: {
      rows: count(),
      revenue: sum(({ price }) => price),
      units: sum(({ units }) => units),
      dearest: max(({ price }) => price, { compare: 'number' }),
      latest: top(2, ({ id }) => id, { compare: 'number' }),
      codes: distinct(({ code }) => code),
      usual: frequent(2, ({ code }) => code),
      mean: average(({ code }) => BigInt(code.readUInt8())),
      ends: quantiles([0, 1], ({ code }) => code.readUInt8()),
    },
  });
}

export interface MapItem {
  readonly given?: unknown;
  readonly ms?: number;
  readonly fail?: Spec | undefined;
  readonly give?: Spec | undefined;
}

async function runItem({ given, ms = 0, fail, give }: MapItem): Promise<unknown> {
  if (ms > 0) await sleep(ms);
  if (fail !== undefined) throw make(fail);
  return give === undefined ? { given } : make(give);
}

export const mapped: Made = job({ idempotent: true, run: runItem });
export const sharedMapped: Made = job({ idempotent: true, isolation: 'shared', run: runItem });
export const inlineMapped: Made = job({ idempotent: true, isolation: 'inline', run: runItem });

interface Inside {
  readonly refs: readonly ObjectRef[];
  readonly filler: unknown;
}

/** Returns references inside a value. The value may be so large that it is sent by reference itself. */
export async function inside({ value }: { value: Spec }, { store }: JobContext): Promise<Inside> {
  return { refs: [await store.put(make(value)), await store.put('small')], filler: make(value) };
}

export async function put({ value }: { value: Spec }, { store }: JobContext): Promise<ObjectRef> {
  return store.put(make(value));
}

/** Returns the value of a reference. */
export async function readAt({ ref }: { ref: ObjectRef }): Promise<unknown> {
  return ref.get();
}

interface Book {
  readonly all: unknown[];
}

const handlers = {
  add: async ({ all }: Book, value: unknown): Promise<number> => all.push(value),
  count: async ({ all }: Book): Promise<number> => all.length,
  last: async ({ all }: Book): Promise<unknown> => all.at(-1),
  async *all({ all }: Book): AsyncGenerator<unknown, void> {
    yield* all;
  },
  fail: async (_: Book, error: unknown): Promise<void> => {
    throw error;
  },
};

/** Shared and soon idle, because programs use many actors. A busy machine may need a second before the next message. */
const manner = { isolation: 'shared', idleMs: 3_000 } as const;

export const ledger: Actor<Book, typeof handlers> = actor({
  ...manner,
  init: (): Book => ({ all: [] }),
  handlers,
});
export const fragile: Actor<Book, typeof handlers> = actor({
  ...manner,
  init: (): Book => ({ all: [] }),
  handlers,
  throws: 'crash',
});
