// The `Sampler` interface, through which users choose the rows of a claim, and the functions that run a sampler under a
// time limit and validate its choice.
import { isDeepStrictEqual } from 'node:util';
import { createContext, Script, type Context } from 'node:vm';
import { shown } from '@muster/base';
import { copyOf, isArray, type Column } from '../columns/column.ts';
import { BatchError } from '../errors.ts';

/** Rows from which a sampler chooses, the oldest first. */
export interface ReadyRows {
  readonly rows: readonly number[];
  /** The cells that the sampler asked for, in the same order. */
  readonly columns: Readonly<Record<string, Column>>;
}

/** What a sampler is asked to choose. */
export interface Wanted<State> {
  readonly count: number;
  /** Consumers that work on one step together. */
  readonly ranks: number;
  /** The `state` of the last choice. */
  readonly state: State | undefined;
}

/** The rows that a sampler has chosen, and its next state. */
export interface Choice<State> {
  /** For each rank the places of its rows in `rows`. One list: all ranks get the same rows. */
  readonly shares: readonly (readonly number[])[];
  /** Plain data for the next choice. */
  readonly state?: State;
}

/**
 * Chooses the rows of a claim. It runs in the process of the caller, so that its errors harm nobody else.
 *
 * It gets the oldest 10,000 ready rows, and more only if it chooses none. Its state is kept even if rows come back, so do not skip
 * rows by it. Rows that it never chooses stay. It fails if it takes over a second twice. Give different samplers different tasks.
 */
export interface Sampler<State = unknown> {
  /** Columns whose cells it needs. It reads those of the oldest 10,000 ready rows, or more, so they should be small. */
  readonly columns?: readonly string[];
  /** The smallest `count` for which it can choose anything. @internal */
  readonly least?: number;
  /** It must see all ready rows, however many there are. @internal */
  readonly needsAll?: boolean;
  /** Must depend only on its arguments. Undefined: there are not enough rows yet. At the end, `count` gets smaller. */
  choose(ready: ReadyRows, wanted: Wanted<State>): Choice<State> | undefined;
}

const builtIns = new WeakSet<object>();

/** Marks a sampler that always ends, and so has no time limit. */
export const builtIn = (sampler: Sampler<never>): Sampler<never> => (builtIns.add(sampler), sampler);

/** Milliseconds for one choice. */
const maxChoiceMs = 1_000;
const script = new Script('choose()');
let context: Context | undefined;
/** Empty choices in a row, each with another state, after which a sampler has ended. */
const maxEmpty = 1_000;
/** Each count up to this one is tried for the last rows. Larger ones are halved. */
const maxCounts = 1_024;

const hasRows = (choice: Choice<unknown> | undefined): boolean =>
  choice?.shares.some(({ length }) => length > 0) === true;

/** Runs a sampler, and stops it if it does not end. @throws BatchError `bad_request`; errors of the sampler */
function choose<State>(sampler: Sampler<State>, ready: ReadyRows, wanted: Wanted<State>): Choice<State> | undefined {
  const work = (): Choice<State> | undefined => sampler.choose(ready, { ...wanted, state: copyOf(wanted.state) });
  const choice = (builtIns.has(sampler) ? work() : timed(work)) ?? undefined;
  if (choice === undefined) return undefined;
  const { shares, state = wanted.state } = choice;
  if (!Array.isArray(shares) || !shares.every((share) => Array.isArray(share) || isArray(share)))
    throw new BatchError(
      'bad_request',
      `a sampler returns { shares: [places] } or undefined, at once; got ${shown(choice)}`,
    );
  // No rank would claim the extra shares.
  if (hasRows({ shares: choice.shares.slice(wanted.ranks) }))
    throw new BatchError('bad_request', `the sampler has made ${shares.length} shares, and ranks is ${wanted.ranks}`);
  // A choice that changes nothing would be made again and again.
  return hasRows(choice) || !isDeepStrictEqual(state, wanted.state)
    ? { ...choice, shares: choice.shares.map(listOf) }
    : undefined;
}

/** Converts a share to a plain array, since row numbers may overflow a typed array. */
const listOf = (share: readonly number[]): readonly number[] => (isArray(share) ? Array.from(share) : share);

function timed<T>(work: () => T): T {
  context ??= createContext();
  for (let isLast = false; ; isLast = true)
    try {
      context['choose'] = work;
      return script.runInContext(context, { timeout: maxChoiceMs }) as T;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
      // The first timeout may come from a pause of the whole process, so try once more.
      if (isLast)
        throw new BatchError('bad_request', `the sampler took longer than ${maxChoiceMs} ms`, { cause: error });
    } finally {
      context['choose'] = undefined;
    }
}

/** Returns the smallest possible choice. Used when a row has its last attempt, so that few good rows fail with it. */
export function chooseFewest<State>(
  sampler: Sampler<State>,
  ready: ReadyRows,
  wanted: Wanted<State>,
): Choice<State> | undefined {
  const { state } = chooseRows(sampler, ready, wanted) ?? wanted;
  const more = (count: number): number => (sampler.least === undefined && count < maxCounts ? count + 1 : count * 2);
  for (let count = sampler.least ?? 1; count < wanted.count; count = more(count))
    try {
      const choice = choose(sampler, ready, { ...wanted, count, state });
      if (hasRows(choice)) return choice;
    } catch {
      // The sampler worked for the full count, so this count is too small for it.
    }
  return undefined;
}

/** The first choice with rows, after any empty ones, and the state from which it was made. */
function chooseRows<State>(
  sampler: Sampler<State>,
  ready: ReadyRows,
  wanted: Wanted<State>,
): { readonly choice: Choice<State>; readonly state: State | undefined } | undefined {
  for (let [state, tried] = [wanted.state, 0]; tried < maxEmpty; tried += 1) {
    const choice = choose(sampler, ready, { ...wanted, state });
    if (choice === undefined) break;
    if (hasRows(choice)) return { choice, state };
    ({ state } = choice);
    if (isDeepStrictEqual(state, wanted.state)) break;
  }
  return undefined;
}

/** Chooses while more rows may come. Rejects an empty choice that never leads to rows, which would repeat for ever. */
export function chooseNext<State>(
  sampler: Sampler<State>,
  ready: ReadyRows,
  wanted: Wanted<State>,
): Choice<State> | undefined {
  const choice = choose(sampler, ready, wanted);
  if (choice === undefined || hasRows(choice)) return choice;
  return chooseRows(sampler, ready, { ...wanted, state: choice.state }) && choice;
}

/** Chooses the last rows of a task. Skips empty choices, and then tries ever smaller counts. */
export function chooseLast<State>(
  sampler: Sampler<State>,
  ready: ReadyRows,
  wanted: Wanted<State>,
): Choice<State> | undefined {
  const whole = chooseRows(sampler, ready, wanted);
  if (whole !== undefined) return whole.choice;
  // A sampler of the caller's may take only some counts, such as even ones.
  const fewer = (count: number): number =>
    sampler.least === undefined && count <= maxCounts ? count - 1 : Math.floor(count / 2);
  for (let count = Math.min(wanted.count - 1, ready.rows.length); count > 0; count = fewer(count)) {
    const choice = choose(sampler, ready, { ...wanted, count });
    if (hasRows(choice)) return choice;
  }
  return undefined;
}
