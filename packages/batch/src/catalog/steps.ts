import { BatchError } from '../errors.ts';
import type { Change, Claimed } from './ops.ts';
import type { Partition } from './partition.ts';
import { eachOf, type Runs } from './runs.ts';
import type { CatalogState } from './state.ts';
import type { Step, Task } from './task.ts';

/** Steps of a task whose rows are remembered. While the oldest is open, there are more. */
const keptSteps = 1_000;

/** Claims the rows that a sampler has chosen, for all ranks. */
export function takeDrawn(state: CatalogState, op: Extract<Change, { op: 'take' }>): Claimed | 'changed' {
  const { partition: name, task: taskName, step, shares, ranks, lease, spares } = op;
  const partition = state.partition(name);
  const task = partition.tasks.get(taskName);
  const rows = shares.flatMap((share) => [...eachOf(share)]);
  const isStale = task === undefined || task.version !== op.version || task.steps.has(step ?? '');
  if (isStale || rows.some((row) => !task.isReady(row))) return 'changed';
  if (new Set(rows).size < rows.length) throw new BatchError('bad_request', 'the sampler has chosen a row twice');
  task.version += 1;
  task.state = op.state;
  const until = state.now + lease;
  const isShared = shares.length === 1 && ranks > 1;
  const claims = shares.map((share) => {
    task.take(share);
    const claim = state.nextId++;
    const own = { partition: name, task: taskName, rows: share, until, step, key: op.key, ...(spares && { spares }) };
    state.claims.set(claim, isShared ? { ...own, ranks } : own);
    state.watch(claim, until);
    return claim;
  });
  const key = step ?? '';
  task.steps.set(key, { claims, rows: shares });
  const mine = shareOf(state, partition, task, key, op.rank);
  if (step === undefined) task.steps.delete(key);
  for (const [old, { claims: own }] of task.steps) {
    if (task.steps.size <= keptSteps) break;
    // A rank that is far behind has not fetched its share.
    if (op.keepsOpenSteps === true && own.some((claim) => state.claims.has(claim))) break;
    task.steps.delete(old);
  }
  return mine;
}

/** What one rank gets of a step. */
export function shareOf(state: CatalogState, partition: Partition, task: Task, key: string, rank: number): Claimed {
  const { claims, rows } = task.steps.get(key) as Step;
  const at = rows.length === 1 ? 0 : rank;
  const [claim, share] = [claims[at], rows[at]];
  if (claim === undefined || share === undefined)
    throw new BatchError('bad_request', `step ${key} was drawn for ${rows.length} ranks, and has none ${rank}`);
  const lease = Math.max(0, (state.claims.get(claim)?.until ?? state.now) - state.now);
  return {
    claim,
    lease,
    attempts: task.attemptsOf(share),
    ...partition.locate(share, task.columns, state.blocks.notes),
  };
}

/** The open claims of the steps that have some of these rows, and that some ranks have done. Default: of all rows. */
export function halfDone(state: CatalogState, task: Task, some: Runs | undefined): number[] {
  const meant = some && new Set(eachOf(some));
  return [...task.steps.values()].flatMap(({ claims, rows }) => {
    const open = claims.filter((claim) => state.claims.has(claim));
    if (open.length === 0 || !hasRow(rows.flat(), (row) => meant?.has(row) ?? true)) return [];
    const isBegun = open.some((claim) => state.claims.get(claim)?.doneBy !== undefined);
    return isBegun || hasRow(rows.flat(), (row) => task.isDone(row)) ? open : [];
  });
}

/**
 * Forgets the steps that have ended, and of whose rows some were reset or removed.
 * `awaitsEmpty`: a step has not ended while an empty share is open.
 */
export function forgetSteps(state: CatalogState, task: Task, awaitsEmpty = false): void {
  for (const [key, { claims, rows }] of task.steps) {
    const isOpen = claims.some(
      (claim, at) =>
        state.claims.has(claim) &&
        (rows[at]?.length === 0 ? awaitsEmpty : hasRow(rows[at], (row) => task.isClaimed(row))),
    );
    if (!isOpen && rows.some((share) => hasRow(share, (row) => !task.isTaken(row)))) task.steps.delete(key);
  }
}

const hasRow = (rows: Runs | undefined, holds: (row: number) => boolean): boolean =>
  [...eachOf(rows ?? [])].some(holds);
