import { BatchError } from '../errors.ts';
import type { Change } from './ops.ts';
import { eachOf, type Runs } from './runs.ts';
import type { CatalogState } from './state.ts';

// These rules apply before a call reaches the log, so that every build gets the same state from it.

/** Refuses a put whose writer is out of date. @throws BatchError `expired`, `closed` */
export function checkWriter(catalog: CatalogState, op: Change, now: number): void {
  // A put that has ended is published again if the answer was lost.
  if (op.op !== 'publish' || !catalog.puts.has(op.put)) return;
  if (op.born !== undefined && op.born !== catalog.born)
    throw new BatchError('closed', 'the catalog was restored after this client was opened');
  if (op.claim === undefined) return;
  if (catalog.failed.has(op.claim) || (catalog.claims.get(op.claim)?.until ?? Infinity) <= now)
    throw new BatchError('expired', `claim ${op.claim}`);
}

/** A row that has failed before has its last attempt alone, so that it takes no good rows with it. */
export function narrowed(catalog: CatalogState, claim: Extract<Change, { op: 'claim' }>): Change {
  const partition = catalog.partitions.get(claim.partition);
  const task = partition?.tasks.get(claim.task);
  if (partition === undefined || task === undefined || task.failures.size === task.setAside.size) return claim;
  const isLast = (row: number): boolean => (task.failures.get(row) ?? 0) >= Math.max(1, partition.attempts - 1);
  const before = [...eachOf(task.peek(claim.count))].findIndex(isLast);
  return before === -1 ? claim : { ...claim, count: Math.max(1, before) };
}

/** The calls that forget the tokens whose last rows a `clear` has removed. Such a token stores its rows again. */
export function forgetTokens(catalog: CatalogState, clear: Extract<Change, { op: 'clear' }>): Change[] {
  const partition = catalog.partitions.get(clear.partition);
  if (partition === undefined) return [];
  const isOver = (rows: Runs): boolean => {
    if (clear.rows === undefined) return true;
    for (const row of eachOf(rows)) if (partition.has(row)) return false;
    return overlap(rows, clear.rows);
  };
  const calls: Change[] = [];
  for (const [token, rows] of partition.tokens)
    if (isOver(rows)) calls.push({ op: 'forget', partition: clear.partition, token });
  return calls;
}

function overlap(one: Runs, other: Runs): boolean {
  const endOf = (runs: Runs, at: number): number => (runs[at] as number) + (runs[at + 1] as number);
  for (let a = 0; a < one.length; a += 2)
    for (let b = 0; b < other.length; b += 2)
      if ((one[a] as number) < endOf(other, b) && (other[b] as number) < endOf(one, a)) return true;
  return false;
}
