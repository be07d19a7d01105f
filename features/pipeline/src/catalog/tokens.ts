import type { Change, Op } from './ops.ts';
import type { Partition } from './partition.ts';
import { eachOf, type Runs } from './runs.ts';
import type { CatalogState } from './state.ts';

// Names the idempotency tokens of a partition's puts, and decides which to forget. That happens before the calls reach the log.

type Clear = Extract<Change, { op: 'clear' }>;

export const defaultKept = 100_000;

/** Whether tokens may have been forgotten although the user has set no limit. */
export const isAtDefaultLimit = ({ options, tokens, next, rows }: Partition): boolean =>
  options.tokens === undefined && tokens.size >= defaultKept && next - rows > defaultKept;

/** Keys share the catalog's memory of puts with the tokens of callers. */
export const keyPrefix = 'key:';

/**
 * Gives a caller's token that looks like a key a name of its own. A token that an earlier build has stored without tags may be either, and
 * stays both.
 */
export function apartFromKeys<Call extends Op>({ partitions }: CatalogState, op: Call): Call {
  if (op.op !== 'begin' || op.isKey !== false || op.token === undefined) return op;
  const { token } = op;
  const partition = partitions.get(op.partition);
  const isEarlier = token.startsWith(keyPrefix) && partition?.tokens.has(token) === true && !partition.tags.has(token);
  return isEarlier || !token.replace(/^\0+/, '').startsWith(keyPrefix) ? op : { ...op, token: `\0${token}` };
}

/** The rows of tokens that were found to be gone. Rows never return. */
const gone = new WeakSet<Runs>();
/** How many rows had left each partition when its tokens were last looked through. */
const lookedAt = new WeakMap<Partition, number>();

function areGone(partition: Partition, rows: Runs): boolean {
  if (gone.has(rows)) return true;
  for (const row of eachOf(rows)) if (partition.has(row)) return false;
  gone.add(rows);
  return true;
}

/** The tokens whose last rows this `clear` has removed. A put with such a token stores its rows again. */
export function clearedTokens(partition: Partition, { rows: cleared }: Clear): string[] {
  const tokens: string[] = [];
  for (const [token, rows] of partition.tokens)
    if (cleared === undefined || (areGone(partition, rows) && overlap(rows, cleared))) tokens.push(token);
  return tokens;
}

/**
 * The tokens to forget: those whose rows are gone, except the newest. Scans only when an eighth of all tokens may have
 * lost their rows.
 */
export function oldTokens(partition: Partition): string[] {
  const { tokens, options, next, rows, writing } = partition;
  const [kept, left] = [options.tokens ?? defaultKept, next - rows - writing];
  if (tokens.size <= kept || left - (lookedAt.get(partition) ?? 0) < tokens.size / 8) return [];
  lookedAt.set(partition, left);
  const over = [...tokens].filter(([, own]) => areGone(partition, own));
  return over.slice(0, Math.max(0, over.length - kept)).map(([token]) => token);
}

/**
 * Whether a put for existing rows has a known token, and stores only cells that its rows lack, as after `clear`. The token
 * stays known, since that put may fail. If they lack some, the client stores these. For other rows, it refuses the put.
 */
export function lacksCells(partition: Partition, { token, rows, columns }: Extract<Change, { op: 'begin' }>): boolean {
  const known = rows === undefined || token === undefined ? undefined : partition.tokens.get(token);
  if (rows === undefined || known === undefined) return false;
  const [own, meant] = [new Set(eachOf(known)), [...new Set(eachOf(rows))]];
  if (!meant.every((row) => own.has(row))) return false;
  const numbers = columns.map(({ name }) => partition.find(name));
  return meant.every((row) => partition.has(row) && numbers.every((column) => partition.cell(row, column) === 0));
}

function overlap(one: Runs, other: Runs): boolean {
  const endOf = (runs: Runs, at: number): number => (runs[at] as number) + (runs[at + 1] as number);
  for (let a = 0; a < one.length; a += 2)
    for (let b = 0; b < other.length; b += 2)
      if ((one[a] as number) < endOf(other, b) && (other[b] as number) < endOf(one, a)) return true;
  return false;
}
