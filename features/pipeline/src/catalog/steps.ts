// Gives the ranks (the workers of a distributed training) their shares of the rows for each step, in a pipeline's
// catalog. The first rank draws the ready rows, its sampler chooses, and `takeDrawn` claims them for all ranks. The
// other ranks then get their shares by the step's name.
import { BatchError } from '../errors.ts';
import type { Change, Claimed, Drawn, Op } from './ops.ts';
import type { Partition } from './partition.ts';
import { eachOf, type Runs } from './runs.ts';
import type { CatalogState, Claim } from './state.ts';
import type { Step, Task } from './task.ts';

/** The number of a task's steps whose rows are remembered. More are kept while the oldest is open. */
const keptSteps = 1_000;

type Draw = Extract<Op, { op: 'draw' }>;

/** The rows of a rank, or those from which its sampler chooses. */
export function drawFrom(
  state: CatalogState & { mustWait(op: Draw): boolean; hasNoMore(op: Draw): boolean },
  partition: Partition,
  op: Draw,
): Drawn | Claimed | 'empty' {
  const task = partition.tasks.get(op.task);
  if (task === undefined) throw new BatchError('bad_request', `"${partition.name}" has no task "${op.task}"`);
  if (hasShare(state, task, op)) return shareOf(state, partition, task, op.step ?? '', op.rank);
  if (state.mustWait(op)) return 'empty';
  if (isBehind(state, op)) return { ...partition.drawable(task, 0), isOver: false, isBehind: true };
  return { ...partition.drawable(task, op.count), isOver: state.hasNoMore(op) };
}

/** Claims the rows that a sampler has chosen, for all ranks. */
export function takeDrawn(state: CatalogState, op: Extract<Change, { op: 'take' }>): Claimed | 'changed' {
  const { partition: name, task: taskName, step, shares, ranks, lease, spares } = op;
  const partition = state.partition(name);
  const task = partition.tasks.get(taskName);
  const rows = shares.flatMap((share) => [...eachOf(share)]);
  const isStale = task === undefined || task.version !== op.version || hasShare(state, task, op);
  if (isStale || rows.some((row) => !task.isReady(row))) return 'changed';
  if (new Set(rows).size < rows.length) throw new BatchError('bad_request', 'the sampler has chosen a row twice');
  task.version += 1;
  task.state = op.state;
  if (op.isAnew === true) task.isStateOld = false;
  const until = state.now + lease;
  const isShared = shares.length === 1 && ranks > 1;
  const others = Array.from({ length: ranks }, (_, rank) => rank).filter((rank) => rank !== op.rank);
  const absent = op.fetches === true && step !== undefined ? others : undefined;
  const claims = shares.map((share, at) => {
    task.take(share);
    const claim = state.nextId++;
    const own = { partition: name, task: taskName, rows: share, until, step, key: op.key, ...(spares && { spares }) };
    const awaited = absent && { absent: absent.filter((rank) => isShared || rank === at) };
    state.claims.set(claim, {
      ...own,
      ...awaited,
      ...(isShared && { ranks }),
      ...(op.hasOthers && { hasOthers: true, isAhead: task.attemptsOf(share).length > 0 }),
    });
    state.watch(claim, until);
    return claim;
  });
  const key = step ?? '';
  task.steps.delete(key); // One that is drawn anew is the newest.
  task.steps.set(key, { claims, rows: shares, ...(absent && { absent }) });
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

/** The rows that a sampler has not chosen in the end stay, unless they have changed since it saw them. */
export function passOver(state: CatalogState, op: Extract<Change, { op: 'pass' }>): 'changed' | null {
  const task = state.partitions.get(op.partition)?.tasks.get(op.task);
  if (task?.version !== op.version || task.ready !== op.count) return 'changed';
  task.hasPassed = true;
  return null;
}

/** Whether a rank gets rows that were drawn before. Otherwise it draws for the step. */
export function hasShare(
  state: CatalogState,
  task: Task,
  { step: key = '', rank, fetches }: Extract<Op, { op: 'draw' | 'take' }>,
): boolean {
  const step = task.steps.get(key);
  if (step?.isGivenBack !== true) return step !== undefined;
  const claim = step.claims[step.claims.length === 1 ? 0 : rank] ?? 0;
  return fetches === true && step.absent?.includes(rank) === true && !state.failed.has(claim);
}

/** Whether a claim has shared rows that this rank has not fetched, and still can. */
const awaits = (
  { partitions }: CatalogState,
  [id, claim]: readonly [number, Claim],
  { partition, task, rank }: Extract<Op, { op: 'draw' | 'fetch' }>,
): boolean =>
  claim.ranks !== undefined &&
  claim.partition === partition &&
  claim.task === task &&
  claim.absent?.includes(rank) === true &&
  partitions
    .get(partition)
    ?.tasks.get(task)
    ?.steps.get(claim.step ?? '')?.claims[0] === id;

/** Whether the other ranks are past this step. They would never come for rows that are drawn for it. */
export function isBehind(state: CatalogState, op: Draw): boolean {
  if (op.step === undefined) return false;
  const step = state.partitions.get(op.partition)?.tasks.get(op.task)?.steps.get(op.step);
  // Claims with higher numbers were drawn after the step that this rank has missed.
  const missed = (step?.absent?.includes(op.rank) === true ? step.claims[0] : undefined) ?? Infinity;
  for (const [id, claim] of state.claims)
    if (awaits(state, [id, claim], op) && (id > missed || (isUnfetched(claim) && Number(claim.step) > Number(op.step))))
      return true;
  return false;
}

export function fetched(state: CatalogState, op: Extract<Change, { op: 'fetch' }>): null {
  const without = (ranks?: readonly number[]): number[] | undefined => ranks?.filter((rank) => rank !== op.rank);
  const claim = state.claims.get(op.claim);
  // It will not come back for steps before this one. While it catches up, its claims have no step.
  const from = claim !== undefined && claim.step === undefined ? 0 : op.claim;
  // A rank that is only slow has its whole lease, and keeps the rows that wait for it.
  if (op.lease !== undefined)
    for (const [id, each] of state.claims)
      if (each === claim || (id > from && awaits(state, [id, each], op) && isUnfetched(each)))
        each.until = Math.max(each.until, state.now + op.lease);
  if (claim !== undefined) claim.absent = without(claim.absent);
  const steps = state.partitions.get(op.partition)?.tasks.get(op.task)?.steps;
  const step = steps?.get(op.step);
  if (step?.claims.includes(op.claim) === true) steps?.set(op.step, { ...step, absent: without(step.absent) });
  return null;
}

/** Rows of a claim have gone back, so the ranks that have had its step draw it anew. */
export function giveStepBack({ steps }: Task, id: number, { step: key, absent }: Claim): void {
  if (key === undefined) return;
  const step = steps.get(key);
  if (absent === undefined) steps.delete(key);
  else if (step?.claims.includes(id) === true) steps.set(key, { ...step, isGivenBack: true });
}

/** Whether a claim is only open because ranks have not come for it. Its rows have not failed then. */
export const isUnfetched = ({ absent = [], doneBy = [], ranks = 1 }: Claim): boolean =>
  absent.length > 0 && new Set([...absent, ...doneBy]).size >= ranks;

/** One rank's share of a step. */
function shareOf(state: CatalogState, partition: Partition, task: Task, key: string, rank: number): Claimed {
  const { claims, rows, absent } = task.steps.get(key) as Step;
  const at = rows.length === 1 ? 0 : rank;
  const [claim, share] = [claims[at], rows[at]];
  if (claim === undefined || share === undefined)
    throw new BatchError('bad_request', `step ${key} was drawn for ${rows.length} ranks, and has none ${rank}`);
  const lease = Math.max(0, (state.claims.get(claim)?.until ?? state.now) - state.now);
  return {
    claim,
    lease,
    attempts: task.attemptsOf(share),
    ...(absent?.includes(rank) === true && { isUnfetched: true }),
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
 * `some`: these rows; default: all. `awaitsEmpty`: a step has not ended while an empty share is open.
 */
export function forgetSteps(state: CatalogState, task: Task, some: Runs | undefined, awaitsEmpty = false): void {
  let meant: Set<number> | undefined;
  const isMeant = (row: number): boolean => (meant ??= new Set(eachOf(some ?? []))).has(row);
  for (const [key, { claims, rows, isGivenBack = false }] of task.steps) {
    const isOpen = claims.some(
      (claim, at) =>
        state.claims.has(claim) &&
        (rows[at]?.length === 0 ? awaitsEmpty : hasRow(rows[at], (row) => task.isClaimed(row))),
    );
    // Rows that were given back may be in any state by now.
    const isChanged = isGivenBack ? isMeant : (row: number): boolean => !task.isTaken(row);
    if ((isGivenBack && some === undefined) || (!isOpen && hasRow(rows.flat(), isChanged))) task.steps.delete(key);
  }
}

const hasRow = (rows: Runs | undefined, holds: (row: number) => boolean): boolean =>
  [...eachOf(rows ?? [])].some(holds);
