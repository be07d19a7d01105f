import { badOptions } from '@muster/base';
import { systemClock } from '@muster/rexi';
import type { GroupKey, Grouping, GroupPart } from '@muster/rexi/reduction';
import { GroupTable } from '@muster/rexi/reduction';
import type { JobContext } from './context.ts';

/** Maximum number of groups in memory. Then they are sent, and counting starts again. */
const maxGroups = 10_000;
/** Number of rows between two checks of the time. */
const rowsPerCheck = 1_024;
/** Maximum time in ms without a pause, so that aborts and credit are read. */
const maxTurnMs = 4;

/**
 * What an executor passes to `next()` if it takes a list of groups in place of one, as `{ [many]: groups }`. That saves several promises for
 * each group. Only `yield*` passes the argument on, so a job that looks at its groups still gets them one by one.
 */
export const many: unique symbol = Symbol.for('muster.groups');

/**
 * Groups and aggregates rows in the job: it yields one row per group, and `reduce` combines the groups of all parts for
 * the caller. The caller decides how many elements of the keys are used, which `ctx` contains.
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
  { groupLevel, signal, startAfter }: Pick<JobContext, 'groupLevel' | 'signal'> & { readonly startAfter?: unknown },
  rows: Iterable<Row> | AsyncIterable<Row>,
  grouping: Grouping<Row, Key, Results>,
): AsyncGenerator<GroupPart<Key, Results>, void, undefined> {
  if (startAfter !== undefined)
    throw badOptions(
      'A job with partials cannot be resumable, because it starts from the beginning, and rows that were already sent would count twice.',
    );
  const table = new GroupTable(grouping, groupLevel);
  const pause = pauses(signal);
  if (Symbol.asyncIterator in rows) {
    for await (const row of rows) {
      table.add(row);
      if (table.size >= maxGroups) yield* handedOver(table.take());
    }
  } else {
    for (const row of rows) {
      table.add(row);
      if (table.size >= maxGroups) yield* handedOver(table.take());
      const paused = pause();
      if (paused !== undefined) await paused;
    }
  }
  yield* handedOver(table.take());
}

function* handedOver<Part>(parts: readonly Part[]): Generator<Part, void, unknown> {
  for (const [at, part] of parts.entries()) {
    if ((yield part) !== many) continue;
    yield { [many]: parts.slice(at + 1) } as Part;
    return;
  }
}

/** Returns a promise if the job should pause before the next row. */
function pauses(signal: AbortSignal): () => Promise<void> | undefined {
  let rows = 0;
  let since = systemClock.now();
  return () => {
    rows += 1;
    if (rows % rowsPerCheck !== 0 || systemClock.now() - since < maxTurnMs) return undefined;
    return new Promise<void>((resolve) => systemClock.soon(resolve)).then(() => {
      signal.throwIfAborted();
      since = systemClock.now();
    });
  };
}
