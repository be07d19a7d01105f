// Performs the `read` action of a `muster-differ` program, and keeps only the results that do not depend on timing.
import { setTimeout as sleep } from 'node:timers/promises';
import type { StuckDetector } from './outcome.ts';
import { textOfError } from './outcome.ts';
import type { Read, Reader } from './program.ts';
import type { Scene } from './scene.ts';
import { placeOf, spreadOf } from './scene.ts';
import { isLabelled } from './script.ts';
import { textOf } from './text-of.ts';
import { make } from './values.ts';
import type { Outcome, Rows, World } from './world.ts';

/** Reads rows as the program says. Returns each row and how the stream ended. */
export async function read(action: Read, { world, stuckDetector }: Scene): Promise<string[]> {
  const all: unknown[] = [];
  let end: string;
  const control = new AbortController();
  let missing: readonly Outcome[] = [];
  try {
    const rows = begin(action, world, control.signal);
    const left = await readRows(rows, action.reader, { all, stuckDetector, abort: () => control.abort() });
    end = left ? 'left' : 'end';
    ({ missing } = rows);
  } catch (error) {
    end = stuckDetector.failed(error);
    control.abort();
  }
  return promised(action, { all, missing, end });
}

function begin({ verb, job, script, given, ...action }: Read, world: World, signal: AbortSignal): Rows {
  const { place, over, partial, limit, skip, timeout } = action;
  const { options: spread, by } = spreadOf(over);
  const order = { script, given: given && make(given) };
  const options = {
    signal,
    ...(limit !== undefined && { limit }),
    ...(timeout !== undefined && { timeout }),
  };
  if (verb === 'stream') return world.stream(job, order, { ...options, ...placeOf(place) });
  const many = { ...options, ...(partial && { partial }), ...(skip !== undefined && { skip }) };
  if (verb === 'cover') return world.cover(job, { ...order, by: 'shard' }, many);
  return verb === 'merge'
    ? world.merge(job, { ...order, by }, { ...many, ...spread, by: 'at' })
    : world.unordered(job, { ...order, by }, { ...many, ...spread });
}

interface Into {
  readonly all: unknown[];
  readonly stuckDetector: StuckDetector;
  readonly abort: () => void;
}

/** Reads the rows. Returns whether it left before the end. */
async function readRows(
  rows: Rows,
  { by, leave, rest }: Reader,
  { all, stuckDetector, abort }: Into,
): Promise<boolean> {
  const next = stepsOf(rows, by);
  try {
    for (;;) {
      if (leave !== undefined && all.length >= leave.after) {
        if (leave.how === 'abort') abort();
        return true;
      }
      const batch = await stuckDetector.inTime(next());
      if (batch === undefined) return false;
      all.push(...batch.slice(0, leave === undefined ? Infinity : leave.after - all.length));
      if (rest !== undefined && all.length % rest.every === 0) await sleep(rest.ms);
    }
  } finally {
    await stuckDetector.inTime(rows.return());
  }
}

/** Returns a function that reads more rows with each call, and returns undefined at the end. */
function stepsOf(rows: Rows, by: Reader['by']): () => Promise<readonly unknown[] | undefined> {
  if (by === 'array') {
    let read = false;
    return async () => (read ? undefined : ((read = true), rows.toArray()));
  }
  const steps = by === 'batch' ? rows.batches()[Symbol.asyncIterator]() : rows;
  const one = async (): Promise<readonly unknown[] | undefined> => {
    const { done, value } = await steps.next();
    return done === true ? undefined : by === 'batch' ? (value as readonly unknown[]) : [value];
  };
  if (by !== 'ahead') return one;
  const asked: ReturnType<typeof one>[] = [];
  return async () => {
    while (asked.length < 3) {
      const coming = one();
      coming.catch(() => undefined); // The error is thrown when this read is awaited.
      asked.push(coming);
    }
    return asked.shift();
  };
}

interface Reading {
  readonly all: readonly unknown[];
  readonly missing: readonly Outcome[];
  readonly end: string;
}

/**
 * Selects the results that do not depend on timing. With several parts, timing decides whose rows come first, and whether a limit or an
 * error ends the stream. If another replica can take over, unread rows of the failed replica are lost.
 */
function promised(action: Read, { all, missing, end }: Reading): string[] {
  const { verb, script, reader, place, over, limit, skip, timeout } = action;
  const isSingle = verb === 'stream';
  const hasReplicas = isSingle ? place?.shard !== undefined || place?.key !== undefined : over === 'shards';
  const isCut = reader.leave !== undefined || limit !== undefined || skip !== undefined;
  const failing = script.steps.find((step) => step.do === 'fail');
  const rows = all.filter(isLabelled);
  const order = skip === undefined && script.labelled === true ? wrongOrder(rows) : [];
  if (timeout !== undefined) return [...order, end];
  if (isSingle && !hasReplicas) return [...all.map(textOf), end];
  if (failing !== undefined && isCut) return order;
  if (end.startsWith('threw')) {
    const read = hasReplicas || verb === 'merge' ? [] : rows.filter(({ part }) => part === failing?.part);
    return [...order, ...read.map(textOf), end];
  }
  if (isSingle) return [...all.map(textOf), end];
  if (isCut && verb !== 'merge') return [`${all.length} rows`, ...order, end];
  const lost = new Set(hasReplicas ? missing.map(({ shard }) => Number(shard)) : []);
  const kept = rows.filter(({ part }) => !lost.has(part));
  const gaps = missing.map(({ shard, error }) => `missing ${shard}: ${textOfError(error)}`).toSorted();
  return [...(verb === 'merge' ? kept : kept.toSorted((a, b) => a.at - b.at)).map(textOf), ...gaps, end];
}

/** Reports rows of a part that are missing, repeated or out of order. */
function wrongOrder(rows: readonly { readonly at: number; readonly part: number }[]): string[] {
  const seen = new Map<number, number>();
  const wrong: string[] = [];
  for (const { at, part } of rows) {
    const [n, before] = [Math.floor(at / 1_000), seen.get(part) ?? -1];
    if (n !== before + 1) wrong.push(`row ${n} of part ${part} came after row ${before}`);
    seen.set(part, n);
  }
  return wrong;
}
