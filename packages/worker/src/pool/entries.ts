// The state of an executor as the pool's rules see it (`Entry`), and pure queries over such entries: which are idle,
// will be free, count towards the maximum, or can end.

import type { Group } from '../contract/executor.ts';
import type { Verdict } from '../wire/messages.ts';
import type { PoolRequest } from './requests.ts';

/**
 * The states of an executor:
 *
 *     starting ──loaded──> spare ──> exclusive ──released──> settling ──clean──> spare
 *                            └────> shared (one incarnation, many tasks)            └──else──> ending
 */
export type EntryState =
  | { readonly is: 'starting' }
  | { readonly is: 'spare' }
  /** `isNew`: it is too early to say whether its stream is a feed, which never ends. */
  | {
      readonly is: 'exclusive';
      readonly parks: boolean;
      readonly isRead?: boolean | undefined;
      readonly isNew?: boolean;
    }
  /** Its job has ended. It is not known yet whether it can be reused. */
  | { readonly is: 'settling' }
  /** `tasks` changes in place with each job. `group`: that of the request which has found it without tasks. */
  | {
      readonly is: 'shared';
      readonly incarnation: string;
      tasks: number;
      group?: Group | undefined;
      readonly retired: boolean;
    }
  | { readonly is: 'ending' };

/** The facts about one executor on which the pool's rules depend. */
export interface Entry {
  state: EntryState;
  /** Its spawn limits, as returned by `keyOf`. */
  readonly spawnKey: string;
  /** False: it ends after its running jobs. */
  acceptsJobs: boolean;
  /** It stopped accepting jobs while it had shared ones, which may run for long. It no longer counts. Default: no. */
  readonly isReplaced?: boolean;
  /** It runs built-in actors, beside the maximum. Default: no. */
  readonly isBuiltin?: boolean;
  /** Default: no. */
  readonly hasRunJobs?: boolean;
  /** The last finite stream that it has run. */
  warmFor?: string | undefined;
  /** It has a lower priority, which only root could raise again. Default: no. */
  readonly isLowered?: boolean;
  /** Its task may never end, but has only just got its turn among waiting requests, which go on waiting. Default: no. */
  readonly isTakingTurn?: boolean;
  /** Number of aborted jobs that still run. If one does not end, the whole executor is killed. */
  readonly aborted: number;
  /** All jobs in it were asked to end. */
  readonly leaving: boolean;
  /** Whether its last job left something behind. Undefined: not known yet. */
  verdict: Verdict | undefined;
  /** When its last task ended. Only valid while it has none. */
  idleSince: number;
  /** Number of tasks that wait for jobs that they requested. */
  suspended: number;
  /** Its users are idle, and give it back on request. */
  readonly offered: boolean;
  /** Its users were asked to give it back. Default: no. */
  readonly returning?: boolean;
  /** See `ActorRequest`. Undefined: its latest request was not for an actor. */
  readonly willOffer?: (() => boolean) | undefined;
}

export interface Limits {
  /** Maximum number of processes. */
  readonly executors: number;
  /** Maximum number of shared executors per incarnation. */
  readonly shared: number;
  /** Additional executors whose jobs only wait for jobs that they requested. Default: 64. */
  readonly suspended?: number;
}

/**
 * Number of executors that may start beyond the maximum. Calls get one if all others are held by actors that cannot be
 * stopped, or by such actors and shared jobs, which may never end either. A built-in actor, whose executor will not
 * count anyway, gets one to start in, unless another will be free.
 */
export function extraCapacity(entries: Iterable<Entry>, waiting: readonly PoolRequest[], limits: Limits): number {
  const all = [...entries];
  const kept = all.filter((entry) => tasksOf(entry) > 0 && !isBeyondLimit(entry) && !willBeFree(entry));
  const ofActors = kept.filter(hasActors).length;
  const ofGenerators = kept.filter(hasGenerators).length;
  const ofJobs = ofGenerators + Math.min(kept.length - ofActors - ofGenerators, limits.shared);
  const forCalls = ofActors === 0 ? 0 : Math.max(0, ofActors + ofJobs + 1 - limits.executors);
  return waiting.some(({ kind }) => kind === 'builtin') && !all.some(willBeFree) ? forCalls + 1 : forCalls;
}

/** Whether it runs actors, and counts towards the maximum. */
export function hasActors(entry: Entry): boolean {
  return entry.willOffer !== undefined && tasksOf(entry) > 0 && !isBeyondLimit(entry);
}

/** Whether it was given to generators that spread. */
export function hasGenerators({ state }: Entry): boolean {
  return state.is === 'shared' && state.tasks > 0 && state.group !== undefined;
}

/** Executors that can end: spares and idle shared executors beyond their limits. Of equal ones, the longest idle come first. */
export function unneeded<S extends Entry>(
  entries: Iterable<S>,
  spares: (spawnKey: string) => number,
  limits: Limits,
): S[] {
  const all = [...entries].toSorted((a, b) => a.idleSince - b.idleSince);
  const spawnKeys = new Set(all.map(({ spawnKey }) => spawnKey));
  const shared = all.filter(({ state }) => state.is === 'shared');
  const beyond = shared.filter((entry, at) => {
    const others = shared.filter(
      (other, where) =>
        ownerOf(other) === ownerOf(entry) && other.spawnKey === entry.spawnKey && (where > at || !isIdle(other)),
    );
    return isIdle(entry) && others.length >= limits.shared;
  });
  const idle = [...spawnKeys].flatMap((spawnKey) => {
    const spare = all.filter((entry) => entry.state.is === 'spare' && entry.spawnKey === spawnKey);
    spare.sort((a, b) => worthOf(a) - worthOf(b));
    return spare.slice(0, Math.max(0, spare.length - spares(spawnKey)));
  });
  return [...idle, ...beyond];
}

/** Spares with the normal priority stay, and among them those that jobs have warmed up: their code, caches and `ctx.local`. */
function worthOf({ isLowered, hasRunJobs }: Entry): number {
  return (isLowered === true ? 0 : 2) + (hasRunJobs === true ? 1 : 0);
}

/**
 * Whether the executor will certainly be free again, because its job never parks or is being read, its users are idle, or all of its jobs
 * were asked to end: if they do not, the executor does.
 */
export function willBeFree(entry: Entry): boolean {
  const isRead = entry.state.is === 'exclusive' && entry.state.isRead === true && entry.suspended === 0;
  return entry.isBuiltin !== true && (entry.offered || entry.returning === true || isRead || endsByItself(entry));
}

/** Idle users give their executor back only when a new job asks for it. */
function endsByItself({ state, suspended, leaving }: Entry): boolean {
  return leaving || (state.is === 'exclusive' && !state.parks && suspended === 0);
}

/**
 * Whether all of its jobs wait for jobs that they requested. Then it uses no processor, and another one may run
 * instead.
 */
export function isSuspended(entry: Entry): boolean {
  return (
    entry.suspended > 0 && isTaken(entry) && entry.suspended >= (entry.state.is === 'shared' ? entry.state.tasks : 1)
  );
}

/**
 * Whether a suspended executor may resume: if there is capacity, or if none of the active ones will be free by itself,
 * because their jobs may wait for this one.
 */
export function mayResume(entries: Iterable<Entry>, limits: Limits): boolean {
  const working = [...entries].filter(isWorking);
  return working.length < limits.executors || !working.some(endsByItself);
}

/** Whether it is in use. */
function isTaken({ state }: Entry): boolean {
  return state.is === 'exclusive' || state.is === 'shared';
}

/** Whether it is in use, and counts towards the maximum. */
export function isWorking(entry: Entry): boolean {
  return isTaken(entry) && !isBeyondLimit(entry);
}

/** Whether it does not count towards the maximum number of executors. */
function isBeyondLimit(entry: Entry): boolean {
  return entry.isReplaced === true || entry.isBuiltin === true || isSuspended(entry);
}

/** Number of executors that may be added. Negative for a moment after a suspended one resumes. */
export function freeCapacityOf(entries: ReadonlySet<Entry>, { executors }: Limits): number {
  return executors - entries.size + [...entries].filter(isBeyondLimit).length;
}

export function tasksOf({ state }: Entry): number {
  return state.is === 'shared' ? state.tasks : 0;
}

function ownerOf({ state }: Entry): string | undefined {
  return state.is === 'shared' ? state.incarnation : undefined;
}

export function isIdle({ state }: Entry): boolean {
  return state.is === 'shared' && state.tasks === 0;
}
