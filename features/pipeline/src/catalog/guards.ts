import { BatchError, unclearRows, wasRestored } from '../errors.ts';
import { mayHaveExpired } from './ended.ts';
import type { Change } from './ops.ts';
import { eachOf, splitRuns } from './runs.ts';
import type { CatalogState, Put } from './state.ts';

// Checks that refuse or narrow a client's call before a pipeline's catalog logs it. They run outside the state machine,
// so that every build gets the same state from the log.

/**
 * Refuses rows that have neither columns nor a count, which only earlier builds made.
 * @throws BatchError `bad_request` if no such build has used the catalog
 */
export function checkRows(catalog: CatalogState, op: Change): void {
  if ('isUncounted' in op && !catalog.hasOldMetas)
    throw unclearRows('an object with rows and an empty list of columns');
}

/** Refuses a change whose writer is out of date. @throws BatchError `expired`, `closed` */
export function checkWriter(catalog: CatalogState, op: Change, now: number): void {
  if (op.op === 'swept' && op.born !== undefined && op.born !== catalog.born) throw wasRestored();
  // A put that has ended is published again if the answer was lost.
  if (op.op !== 'clear' && (op.op !== 'publish' || !catalog.puts.has(op.put))) return;
  if (op.op === 'publish' && op.born !== undefined && op.born !== catalog.born) throw wasRestored();
  const claim = op.claim ?? (op.op === 'publish' ? op.lentBy : undefined);
  if (claim === undefined) return;
  if (mayHaveExpired(catalog, claim) || (catalog.claims.get(claim)?.until ?? Infinity) <= now)
    throw new BatchError('expired', `claim ${claim}`);
  if (op.op === 'publish' && op.claim !== undefined)
    checkEndedRows(catalog, catalog.puts.get(op.put) as Put, { ...op, claim: op.claim });
}

/**
 * A claim may write rows that it has acknowledged, until others can get them. Its client refuses rows that it has given
 * back itself, but ranks do not hear of each other's `nack`.
 */
function checkEndedRows(
  catalog: CatalogState,
  put: Put,
  { claim, task, step }: Extract<Change, { op: 'publish' }> & { readonly claim: number },
): void {
  if (task === undefined && step === undefined) return;
  const open = catalog.claims.get(claim);
  if (open !== undefined && splitRuns(put.rows, open.rows)[1].length === 0) return;
  const { tasks } = catalog.partition(put.partition);
  if (step === undefined) {
    if (claim < (tasks.get(task ?? '')?.resetAt ?? 0))
      throw new BatchError(
        'expired',
        `claim ${claim} has acknowledged these rows, and "${task}" was reset; put before you ack`,
      );
    return;
  }
  // A step that was acknowledged stays known until its rows are reset, and may be repeated.
  const known = [...tasks.values()].map(({ steps }) => steps.get(step)).find((each) => each?.claims.includes(claim));
  if (known === undefined || known.isGivenBack === true)
    throw new BatchError('expired', `rows of claim ${claim} were given back, so step ${step} is drawn anew`);
}

/** Shrinks a claim, so that a row has its last attempt alone, and takes no good rows with it if it fails. */
export function narrowed(catalog: CatalogState, claim: Extract<Change, { op: 'claim' }>): Change {
  const partition = catalog.partitions.get(claim.partition);
  const task = partition?.tasks.get(claim.task);
  if (partition === undefined || task === undefined || task.failures.size === task.setAside.size) return claim;
  const before = [...eachOf(task.peek(claim.count))].findIndex((row) => partition.isLast(task, row));
  return before === -1 ? claim : { ...claim, count: Math.max(1, before) };
}
