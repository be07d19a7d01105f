/**
 * Plans an execution of a workflow: compares the registered checkpoints (steps) with the completed ones, and decides
 * which to keep, undo, run or hold.
 */
import { engineCodes, EngineError } from '../errors.ts';
import type { Change, Changes, Known } from './changes.ts';
import { changesOf, followersOf, unkept } from './changes.ts';
import { bad } from './registration.ts';

/** Options of `engine.plan`, which `engine.execute` takes too. */
export interface PlanOptions {
  /** Start here; what was completed from here on is undone. Default: after all that is completed. */
  readonly from?: string | undefined;
  /** Do not start this checkpoint, nor what waits for it. */
  readonly pauseBefore?: string | undefined;
  /** Only go back: undo this checkpoint and all that was completed later, and run nothing. */
  readonly backTo?: string | undefined;
  /**
   * For a completed checkpoint that has changed: undo it and run it `again`, `keep` it this time, or `refuse` to run.
   * Default: other code is kept, a raised `version` runs again, and other arguments or another order are refused.
   * One that may have been renamed is refused also with `keep`.
   */
  readonly changed?: 'again' | 'keep' | 'refuse' | undefined;
}

/** What a plan does with one step, and why. */
export interface PlannedStep {
  readonly name: string;
  /** `keep`: it is completed. `hold`: it is behind the pause. */
  readonly does: 'keep' | 'run' | 'hold';
  readonly after: readonly string[];
  readonly why: string;
}

/** What an execution would keep, undo and run. `engine.plan` returns it. */
export interface Plan {
  readonly steps: readonly PlannedStep[];
  /** Completed checkpoints that are undone first, the last one first. */
  readonly undo: readonly string[];
  /** Checkpoints that have left work half done outside of the document. That is undone before them. */
  readonly clean: readonly string[];
  /** Resources that go back to how they were before a checkpoint. All that was written to them since is lost. */
  readonly restore: readonly { readonly resource: string; readonly before: string }[];
  /** Number of completed checkpoints that are kept: those before the first that is undone. */
  readonly kept: number;
  /** The plan for people, with a line for each checkpoint. */
  toString(): string;
}

/** A checkpoint as a starting point. */
export interface StartingPoint {
  readonly name: string;
  readonly isPossible: boolean;
  readonly why: string;
}

/** The effects of a checkpoint outside of the document. */
interface Outside {
  readonly name: string;
  readonly resources: readonly string[];
}

export interface Planning extends Known {
  readonly completed: readonly (Known['completed'][number] & { readonly undo?: Outside | undefined })[];
  /** In the order in which they are undone. */
  readonly begun?: readonly Outside[] | undefined;
  /** Checkpoints that an execution has undone before it was stopped during its rollback. */
  readonly undone?: readonly string[] | undefined;
}

/** The first completed checkpoint that has to be undone. Later ones may rely on what it did, so none of them is kept. */
interface Break {
  readonly at: number;
  readonly why: string;
}

function breakOf({ completed }: Known, change: Change | undefined): Break {
  if (change === undefined) return { at: completed.length, why: '' };
  return { at: completed.findIndex(({ name }) => name === change.name), why: `${change.name} ${change.why}` };
}

function refusalOf(changes: readonly Change[]): EngineError {
  const detail = changes.map(({ name, why }) => `${name} ${why}`).join('; ');
  return new EngineError('changed', { detail, todo: adviceOn(changes) });
}

function adviceOn(changes: readonly Change[]): string {
  const defaultAdvice = engineCodes.changed.todo;
  if (!changes.some(({ isGone }) => isGone)) return defaultAdvice;
  const rename = 'If you have renamed one, give it its old name again, or its work is done twice.';
  if (!changes.some(({ mayBeRenamed }) => mayBeRenamed)) return `${rename} ${defaultAdvice}`;
  return `${rename} Accept only one that you have removed. To undo them and all later ones first, pass \`changed: 'again'\` or \`--changed again\`.`;
}

/** @throws EngineError `bad_options` if a name is unknown, or the run cannot start there; `changed` */
export function planOf(known: Planning, options: PlanOptions = {}, changes: Changes = changesOf(known)): Plan {
  const { backTo, from = backTo, pauseBefore, changed } = options;
  const { checkpoints, completed, begun = [] } = known;
  checkNames(known, { backTo, from, pauseBefore });
  const open = unkept(changes, changed);
  const first = breakOf(known, open[0]);
  const place = from === undefined ? completed.length : placeOf(known, from, backTo === undefined);
  // Going back runs nothing again, so an earlier change waits for the next execution.
  const treatment = backTo === undefined ? open[0]?.treatment : changed;
  if (treatment === 'refuse' && first.at < place) throw refusalOf(open);
  const counted = backTo === undefined ? first : breakOf(known, undefined);
  const problem = from === undefined ? undefined : obstacle(known, from, counted);
  if (problem !== undefined) throw bad(`the run cannot start at "${from}": ${problem}`);
  const kept = Math.min(place, counted.at);
  const done = new Set(completed.slice(0, kept).map(({ name }) => name));
  if (pauseBefore !== undefined && done.has(pauseBefore))
    throw bad(`the run cannot pause before "${pauseBefore}", which is completed`);
  const undone = completed.slice(kept).toReversed();
  const undo = undone.map(({ name }) => name);
  const again = new Set(undo);
  const isChange = first.at === kept && first.why !== '';
  const held = pauseBefore === undefined ? new Set() : new Set([pauseBefore, ...followersOf(pauseBefore, checkpoints)]);
  const steps = checkpoints.map(({ name, after, because }): PlannedStep => {
    if (done.has(name)) return { name, does: 'keep', after, why: whyKept(name, changes) };
    if (held.has(name)) {
      const why = name === pauseBefore ? 'the run pauses here' : `it waits for ${after.find((each) => held.has(each))}`;
      return { name, does: 'hold', after, why };
    }
    if (backTo !== undefined) return { name, does: 'hold', after, why: again.has(name) ? 'it is undone' : '' };
    const reasons = Object.entries(because).map(([other, why]) => `it waits for ${other}: ${why}`);
    const cause = name === from ? 'you start here' : isChange ? first.why : `it comes after ${from}`;
    return { name, does: 'run', after, why: [...(again.has(name) ? [`again: ${cause}`] : []), ...reasons].join('; ') };
  });
  const outside = [...begun, ...undone.flatMap((step) => step.undo ?? [])];
  const earliest = new Map(outside.flatMap(({ name, resources }) => resources.map((each) => [each, name] as const)));
  const restore = [...earliest].map(([resource, before]) => ({ resource, before }));
  const plan = { steps, undo, clean: begun.map(({ name }) => name), restore, kept };
  // If no line of a checkpoint says why something is undone, the first line does.
  const isTold = !isChange || steps.some(({ why }) => why.includes(first.why));
  return { ...plan, toString: () => asText(plan, isTold ? '' : first.why) };
}

function checkNames({ checkpoints }: Known, { backTo, from, pauseBefore }: PlanOptions): void {
  if (backTo !== undefined && (from !== backTo || pauseBefore !== undefined))
    throw bad('`backTo` cannot be combined with `from` or `pauseBefore`');
  const names = checkpoints.map(({ name }) => name);
  for (const name of [from, pauseBefore])
    if (name !== undefined && !names.includes(name))
      throw bad(`there is no checkpoint "${name}"; there are ${listed(names)}`);
  if (from !== undefined && from === pauseBefore) throw bad(`the run cannot start at "${from}" and pause before it`);
}

function whyKept(name: string, { changed, doubted }: Changes): string {
  const change = changed.get(name);
  if (change !== undefined) return `it is completed, and kept although it ${change.why}`;
  return doubted.has(name)
    ? 'it is completed; its module has changed, and an earlier release of Muster cannot tell whether it has'
    : 'it is completed';
}

/**
 * Number of completed checkpoints before this one. One that was added in the middle has followers that were completed earlier;
 * only an execution that `repeats` them undoes those.
 */
function placeOf({ checkpoints, completed }: Known, from: string, repeats: boolean): number {
  const followers = followersOf(from, checkpoints);
  const place = completed.findIndex(({ name }) => name === from || (repeats && followers.has(name)));
  return place === -1 ? completed.length : place;
}

function obstacle({ checkpoints, completed, undone = [] }: Planning, from: string, first: Break): string | undefined {
  const valid = new Set(completed.slice(0, first.at).map(({ name }) => name));
  // A command that was stopped during its rollback can be repeated, although it has undone what `from` waits for.
  if (first.at === completed.length) for (const name of undone) valid.add(name);
  if (valid.has(from) || completed[first.at]?.name === from) return undefined;
  const missing = checkpoints.find(({ name }) => name === from)?.after.find((name) => !valid.has(name));
  return missing === undefined ? undefined : `${missing} is not completed${first.why === '' ? '' : ` (${first.why})`}`;
}

/** Tells for each checkpoint if the run can start there, and why. */
export function startingPoints(known: Planning): StartingPoint[] {
  const first = breakOf(known, unkept(changesOf(known), undefined)[0]);
  const done = new Set(known.completed.map(({ name }) => name));
  return known.checkpoints.map(({ name }) => {
    const why = obstacle(known, name, first);
    if (why !== undefined) return { name, isPossible: false, why };
    return { name, isPossible: true, why: done.has(name) ? 'it is completed; starting here undoes it' : 'it is next' };
  });
}

function listed(names: readonly string[]): string {
  return names.join(', ') || 'nothing';
}

function asText({ steps, undo, clean, restore }: Omit<Plan, 'toString'>, whyUndone: string): string {
  const width = steps.reduce((max, { name }) => Math.max(max, name.length), 0);
  const reason = (why: string): string => (why === '' ? '' : `  (${why})`);
  return [
    ...clean.map((name) => `undo  what ${name} has half done`),
    ...(undo.length === 0 ? [] : [`undo  ${undo.join(', ')}${reason(whyUndone)}`]),
    ...restore.map(({ resource, before }) => `undo  all changes of the resource ${resource} since ${before} began`),
    ...steps.map(
      ({ name, does, after, why }) => `${does.padEnd(4)}  ${name.padEnd(width)}  after ${listed(after)}${reason(why)}`,
    ),
  ].join('\n');
}
