// The public helper `partials`, which pre-aggregates rows inside a job, so that only groups are sent to the caller.

import { badOptions } from '@muster/base';
import { systemClock } from '@muster/rexi';
import type { GroupKey, Grouping, GroupPart } from '@muster/rexi/reduction';
import { GroupTable } from '@muster/rexi/reduction';
import type { JobContext } from './context.ts';
import type { Columns } from './handing-over.ts';
import { inBlocks, inColumns } from './handing-over.ts';

/** A table is sent and emptied once it has at least `minGroups` groups and has reached `maxWeight`. */
const [minGroups, maxWeight] = [10_000, 128 * 2 ** 20];
/**
 * If keys hardly repeated in a full table, the next `smallTables` tables are sent at `smallGroups` groups. That is
 * faster, as long as each bucket's share is worth packing.
 */
const [smallGroups, smallTables] = [64_000, 128];
/** Number of rows between two checks of the time and the weight, unless the rows are slow. */
const rowsPerCheck = 1_024;
/** Maximum time in ms without a pause, so that aborts and credit are read. */
const maxTickMs = 4;
/** The minimum time in ms between two pings for the caller's `messageTimeout`. */
const pingMs = 20;

type Context = Pick<JobContext, 'groupLevel' | 'signal'> &
  Partial<Pick<JobContext, 'ping'>> & { readonly startAfter?: unknown };

/** Rows that come many at a time, as from the cursor of a database. That saves a promise for each. */
interface Batched<Row> {
  batches(): AsyncIterable<Iterable<Row>>;
}

/**
 * Groups and aggregates rows in the job: it yields one row per group, and `reduce` combines the groups of all parts for
 * the caller. The caller decides how many elements of the keys are used, which `ctx` contains. Rows that it reads reset the caller's
 * `messageTimeout`.
 *
 *     export async function* population(_: undefined, ctx: JobContext) {
 *       yield* partials(ctx, await citiesOf(ctx), {
 *         by: (city) => [city.continent, city.country],
 *         of: { cities: count(), people: sum((city) => city.people) },
 *       });
 *     }
 *
 * @throws ClusterError `bad_options` for an invalid key or value, and in a job that resumes after a row.
 */
export async function* partials<Row, const Key extends GroupKey, Results>(
  ctx: Context,
  rows: Iterable<Row> | AsyncIterable<Row> | Batched<Row>,
  grouping: Grouping<Row, Key, Results>,
): AsyncGenerator<GroupPart<Key, Results>, void, undefined> {
  if (ctx.startAfter !== undefined)
    throw badOptions(
      'A job with partials cannot be resumable, because it starts from the beginning, and rows that were already sent would count twice.',
    );
  const table = new GroupTable(grouping, ctx.groupLevel);
  const yielder = new LoopYielder(ctx);
  const isFull = fullness(table);
  if (Symbol.asyncIterator in rows) {
    for await (const row of rows) {
      table.add(row);
      if (isFull()) yield* handedOver(table);
      // Any row may have been long in coming.
      if (yielder.isDue(true)) await yielder.pause();
    }
  } else {
    for await (const batch of Symbol.iterator in rows ? [rows] : rows.batches()) {
      yielder.ping();
      for (const row of batch) {
        table.add(row);
        if (isFull()) yield* handedOver(table);
        if (yielder.isDue(false)) await yielder.pause();
      }
    }
  }
  yield* handedOver(table);
}

/** Returns a function that is called after each row, and says whether the table must be sent. */
function fullness(table: { readonly size: number; readonly weight: number }): () => boolean {
  let [rows, smallLeft] = [0, 0];
  return () => {
    rows += 1;
    if (rows % rowsPerCheck !== 0 || table.size < minGroups) return false;
    if ((smallLeft === 0 || table.size < smallGroups) && table.weight < maxWeight) return false;
    const hasSaved = rows > 1.1 * table.size;
    smallLeft = hasSaved ? 0 : (smallLeft || smallTables) - 1;
    rows = 0;
    return true;
  };
}

/**
 * Yields the table's groups and empties it. The value passed to `next()` after a group selects the form of the others.
 */
function* handedOver<Row, Key extends GroupKey, Results>(
  table: GroupTable<Row, Key, Results>,
): Generator<GroupPart<Key, Results>, void, unknown> {
  yield* table.takeRivals();
  const groups = table.takeColumns();
  let sent = 0;
  for (const part of table.partsOf(groups)) {
    const wanted = yield part;
    sent += 1;
    if ((wanted !== inBlocks && wanted !== inColumns) || !groups.travelsInBlocks) continue;
    const others = groups.indexes().slice(sent);
    if (wanted === inColumns) yield { [inColumns]: [groups, others] } satisfies Columns as never;
    else for (const block of groups.blocks(others)) yield { block } as never;
    return;
  }
}

/** Yields to the event loop while rows are read, and tells the caller that they come. */
class LoopYielder {
  #rows = 0;
  readonly #ctx: Context;
  /** The number of rows between two readings of the clock. It grows for as long as they are quick. */
  #stride = 1;
  #checkAt = 1;
  #pausedAt = systemClock.now();
  #pingedAt = this.#pausedAt;

  constructor(ctx: Context) {
    this.#ctx = ctx;
  }

  /** Counts a row, and returns whether to pause before the next. */
  isDue(polls: boolean): boolean {
    this.#rows += 1;
    if (!polls && this.#rows < this.#checkAt) return false;
    const ms = systemClock.now() - this.#pausedAt;
    this.#stride = ms > pingMs ? 1 : Math.min(2 * this.#stride, rowsPerCheck);
    this.#checkAt = this.#rows + this.#stride;
    return ms >= (this.#rows < rowsPerCheck ? pingMs : maxTickMs);
  }

  async pause(): Promise<void> {
    this.ping();
    await new Promise<void>((resolve) => systemClock.soon(resolve));
    this.#ctx.signal.throwIfAborted();
    this.#pausedAt = systemClock.now();
  }

  ping(): void {
    const now = systemClock.now();
    if (now - this.#pingedAt < pingMs) return;
    this.#pingedAt = now;
    this.#ctx.ping?.();
  }
}
