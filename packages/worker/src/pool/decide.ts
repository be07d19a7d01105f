// The pool's scheduling rules: whether a request for an executor takes one, waits, or is refused. `decide` is pure. It
// dispatches by occasion to `place` (a new request), `serve` and `unblock` (a waiting one). `findEntry` picks the
// executor, and `choose` decides between waiting and refusing if there is none.

import type { PoolRequest } from './requests.ts';
import { executorsFor, isExclusive, isForActor, isThrottled, takesTurns } from './requests.ts';
import type { Entry, Limits } from './entries.ts';
import { hasActors, hasGenerators, isIdle, isSuspended, isWorking, mayResume, tasksOf, willBeFree } from './entries.ts';

/**
 * Why the pool asks.
 *
 *     arrival    the request is new
 *     serve      it waits, and an executor may be free
 *     builtins   like `serve`, in a round for built-in actors only
 *     calls      like `serve`, in a round for all but actors
 *     actors     like `serve`, in a round for actors of both kinds
 *     unblock    it waits, and a spare may have to end so that its executor can start
 *     review     it waits, and may have to be refused
 */
export type Occasion = 'arrival' | 'serve' | 'builtins' | 'calls' | 'actors' | 'unblock' | 'review';

/** The state of the pool as it concerns one request. Facts that are costly to collect are functions, which only read. */
export interface Snapshot<E extends Entry> {
  readonly occasion: Occasion;
  readonly limits: Limits;
  readonly entries: Iterable<E>;
  /** Whether waiting requests are about to get the spares. */
  readonly areSparesPromised: boolean;
  /** Undefined: no executor prefetches the request's flow, or other requests wait for an executor. */
  readonly prefetch: PrefetchState | undefined;
  /** The waiting requests. In a review, only those before this one. */
  waiting(): readonly PoolRequest[];
  /** Whether running jobs need all processors, and the request's flow has its share. */
  areProcessorsTaken(): boolean;
  /** The entries, without the spares in which the request's job would outgrow the memory. */
  entriesWithMemory(): Iterable<E>;
  /** Number of executors that may be started. */
  freeCapacity(): number;
  /** Whether a further process for generators would leave calls their memory. */
  hasMemoryForGenerators(): boolean;
  /** Whether a built-in actor of the request's owner would exceed `BuiltinActorQuota`. */
  exceedsQuota(): boolean;
  /** Whether executors fail to start repeatedly. */
  cannotStart(): boolean;
}

/** The executors that prefetch jobs, as seen by a new function. */
export interface PrefetchState {
  /** Number of executors, of any flow, that accept a job behind the running one. */
  readonly open: number;
  /** The processors that the node may use. */
  readonly processors: number;
  /** Whether the function is short. */
  readonly isShort: boolean;
  /** Whether jobs of its flow wait in the pool. */
  readonly hasQueue: boolean;
}

export type Decision<E extends Entry> = { readonly do: 'take'; readonly entry: E } | Wait<E> | Refusal<E>;

interface Wait<E> {
  readonly do: 'wait';
  /** `resources`: processors or memory; other flows may pass it. `prefetch`: an executor that runs its flow will take it. */
  readonly for: 'executor' | 'resources' | 'prefetch';
  /** An unused executor that must end, so that a new one can start. */
  readonly evict?: E;
  /** It waits inside a busy executor if it fits there. Default: in the pool. */
  readonly prefetch?: true;
}

export interface Refusal<E> {
  readonly do: 'refuse';
  readonly because: 'full' | 'quota' | 'cannotStart';
  readonly evict?: E;
}

/** The generators of a client spread over at most this many processes for each processor. More would cost much memory, and most of them only wait. */
const generatorsPerProcessor = 8;

const waitForExecutor = { do: 'wait', for: 'executor' } as const;
const waitForResources = { do: 'wait', for: 'resources' } as const;
const waitForPrefetch = { do: 'wait', for: 'prefetch' } as const;
const full = { do: 'refuse', because: 'full' } as const;

/** Decides whether a new or waiting request takes an executor, waits, or is refused. It changes nothing: `Pool` performs the result. */
export function decide<E extends Entry>(request: PoolRequest, snapshot: Snapshot<E>): Decision<E> {
  switch (snapshot.occasion) {
    case 'arrival':
      return request.kind === 'function' && snapshot.prefetch !== undefined
        ? placeOrPrefetch(request, snapshot, snapshot.prefetch)
        : place(request, snapshot);
    case 'serve':
      return serve(request, snapshot);
    case 'builtins':
      return request.kind === 'builtin' ? serve(request, snapshot) : waitForExecutor;
    case 'calls':
      return isForActor(request) ? waitForExecutor : serve(request, snapshot);
    case 'actors':
      return isForActor(request) ? serve(request, snapshot) : waitForExecutor;
    case 'unblock':
      return unblock(request, snapshot);
    case 'review':
      return choose(request, [...snapshot.entries], snapshot);
  }
}

function placeOrPrefetch<E extends Entry>(
  request: PoolRequest,
  snapshot: Snapshot<E>,
  prefetch: PrefetchState,
): Decision<E> {
  // If prefetching executors use all processors, a further executor would gain nothing.
  const decision = prefetch.open >= prefetch.processors ? waitForPrefetch : place(request, snapshot);
  // It must not overtake the jobs of its flow.
  return decision.do === 'wait' && prefetch.isShort && !prefetch.hasQueue ? { ...decision, prefetch: true } : decision;
}

/** Decides for a new request that no prefetching executor will take. */
function place<E extends Entry>(request: PoolRequest, snapshot: Snapshot<E>): Decision<E> {
  if (request.kind === 'builtin' && snapshot.exceedsQuota()) return { do: 'refuse', because: 'quota' };
  const usable = usableEntries(request, snapshot);
  if (usable === undefined) return waitForResources;
  const choice = choose(request, usable, snapshot);
  if (choice.do === 'refuse') return choice;
  if (choice.do === 'take' && !(snapshot.areSparesPromised && choice.entry.state.is === 'spare')) return choice;
  const wait: Wait<E> = choice.do === 'wait' ? choice : waitForExecutor;
  if (!snapshot.cannotStart()) return wait;
  return { do: 'refuse', because: 'cannotStart', ...(wait.evict && { evict: wait.evict }) };
}

function serve<E extends Entry>(request: PoolRequest, snapshot: Snapshot<E>): Decision<E> {
  const usable = usableEntries(request, snapshot);
  if (usable === undefined) return waitForResources;
  const { limits } = snapshot;
  const entry = findEntry(request, request.kind === 'actor' ? openToActor(request, usable, limits) : usable, snapshot);
  return entry === undefined ? unblock(request, snapshot) : { do: 'take', entry };
}

/**
 * An actor takes no spare that has run jobs, and a stream none with other spawn limits. So on a full node, such a spare ends and a new one
 * starts. Otherwise a steady load of calls would keep them all. The new one gets the spawn limits of the oldest request, so a stream
 * must wait until those are its own: it would end each new spare in turn.
 */
function unblock<E extends Entry>(request: PoolRequest, snapshot: Snapshot<E>): Wait<E> {
  if (request.kind === 'function' || snapshot.freeCapacity() > 0) return waitForExecutor;
  const entries = [...snapshot.entries];
  if (entries.some(({ state }) => state.is === 'starting' || state.is === 'ending')) return waitForExecutor;
  const isUnfit = (entry: E): boolean =>
    isForActor(request) ? entry.hasRunJobs === true : entry.spawnKey !== request.spawnKey;
  const evict = entries.find((entry) => isSpare(entry) && isUnfit(entry));
  if (evict === undefined) return waitForExecutor;
  const isNext = isForActor(request) || (snapshot.waiting()[0] ?? request).spawnKey === request.spawnKey;
  return isNext ? { ...waitForExecutor, evict } : waitForExecutor;
}

/** The entries that the request may use. Undefined: it must wait for processors or memory, even if an executor is free. */
function usableEntries<E extends Entry>(request: PoolRequest, snapshot: Snapshot<E>): readonly E[] | undefined {
  const { entries } = snapshot;
  if (!isThrottled(request)) return [...entries];
  if (snapshot.areProcessorsTaken()) return undefined;
  const withMemory = snapshot.entriesWithMemory();
  const usable = [...withMemory];
  return withMemory !== entries && [...entries].some(isSpare) && !usable.some(isSpare) ? undefined : usable;
}

/**
 * Takes an executor if one fits. Otherwise the request waits only for executors that will certainly be free: a starting one, or one whose
 * job never parks or is being read. Waiting for a parked job could be a deadlock.
 */
function choose<E extends Entry>(request: PoolRequest, entries: readonly E[], snapshot: Snapshot<E>): Decision<E> {
  const { limits } = snapshot;
  const open = request.kind === 'actor' ? openToActor(request, entries, limits) : entries;
  const entry = findEntry(request, open, snapshot);
  if (entry !== undefined) return { do: 'take', entry };
  const idle = open.find(isIdle);
  // This is the common case under load, and the other checks get slower with each waiting job.
  if (idle === undefined && open.some(willBeFree)) return waitForExecutor;
  const waiting = snapshot.waiting();
  if (idle === undefined && mayBeFreedFor(request, open, waiting)) return waitForExecutor;
  // A call that has waited stays while a stream before it is about to take its turn.
  if (snapshot.occasion === 'review' && idle === undefined && request.kind === 'function' && waiting.some(takesTurns))
    return waitForExecutor;
  // The executor of a built-in actor stops counting as soon as the actor has it.
  const counted = [...waiting.filter(({ kind }) => kind !== 'builtin'), request];
  if (open.filter(isWorking).length + executorsFor(counted) <= limits.executors) return waitForExecutor;
  if (!isExclusive(request) && open.some((own) => canShare(own, request))) return waitForExecutor;
  if (idle !== undefined) return { ...waitForExecutor, evict: idle };
  if (request.kind === 'builtin') return waitForExecutor;
  if (request.kind === 'actor') return open === entries && waiting.some(willRelease) ? waitForExecutor : full;
  return waiting.some(willRelease) || getsExtraCapacity(open, counted, limits) ? waitForExecutor : full;
}

/** Whether the request may wait for an executor whose release is likely, but not certain. Such a wait is limited in time. */
function mayBeFreedFor(request: PoolRequest, entries: readonly Entry[], waiting: readonly PoolRequest[]): boolean {
  if (!isForActor(request) && entries.some(isTakingTurn)) return true;
  if (request.kind === 'generator')
    return entries.some(hasNewGenerator) || waiting.some(({ kind }) => kind === 'generator');
  if (!isForActor(request) || request.waitsForOffers !== true) return false;
  return (
    entries.some((entry) => isWorking(entry) && entry.willOffer?.() === true) ||
    waiting.some((other) => isForActor(other) && other.willOffer())
  );
}

/** Whether `extraCapacity` will allow an executor for the last of these requests, after the earlier ones have got theirs. */
function getsExtraCapacity(entries: readonly Entry[], requests: readonly PoolRequest[], limits: Limits): boolean {
  const calls = requests.filter(({ kind }) => kind !== 'actor');
  if (!entries.some(hasActors) && calls.length === requests.length) return false;
  const others = entries.filter((entry) => isWorking(entry) && !hasActors(entry) && !hasGenerators(entry));
  return others.every(({ state }) => state.is === 'shared') && others.length + executorsFor(calls) <= limits.shared + 1;
}

/** The executors that count for an actor. Once actors have the maximum, a further one gets none that is meant for calls. */
function openToActor<E extends Entry>(request: PoolRequest, entries: readonly E[], limits: Limits): readonly E[] {
  if (entries.filter(hasActors).length < limits.executors) return entries;
  return entries.filter((entry) => hasActors(entry) || canShare(entry, request));
}

/**
 * The executor to use now, if any. A shared executor of the same incarnation and group is used at once, the least loaded one first. If all of
 * them are busy and more are allowed, a spare is added. A request waits for a new process only if its group has none, because one more task
 * costs less than the start. If none can start, it joins another group. No job is added next to an aborted one, because both would be killed if that does not end.
 *
 * Because of aborted jobs, there may be more shared executors than allowed. The additional ones stay idle; otherwise the next mass abort
 * would affect them all.
 */
function findEntry<E extends Entry>(request: PoolRequest, entries: readonly E[], snapshot: Snapshot<E>): E | undefined {
  if (request.kind === 'function' || request.kind === 'generator') return findSpare(request, entries);
  const { limits } = snapshot;
  const group = request.kind === 'shared' ? request.group?.() : undefined;
  let idle: E | undefined;
  let leastLoaded: E | undefined;
  let ofOthers: E | undefined;
  let busy = 0;
  for (const entry of entries) {
    if (!canShare(entry, request) || entry.aborted > 0 || (isSuspended(entry) && !mayResume(entries, limits))) continue;
    if (tasksOf(entry) === 0) idle ??= entry;
    else if (entry.state.is === 'shared' && entry.state.group !== group) ofOthers = betterToJoin(ofOthers, entry);
    else {
      busy += 1;
      leastLoaded = betterToJoin(leastLoaded, entry);
    }
  }
  if (busy >= maxShared(request, limits)) return leastLoaded;
  const joined = leastLoaded ?? ofOthers;
  if (joined === undefined) return idle ?? findSpare(request, entries);
  if (group !== undefined && !hasRoomForGenerators(entries, limits, request.incarnation)) return joined;
  if (idle !== undefined) return idle;
  // A spare beyond the maximum is for requests that have no other executor.
  if (entries.filter(isWorking).length >= limits.executors) return joined;
  if (group !== undefined && !snapshot.hasMemoryForGenerators()) return joined;
  return findSpare(request, entries) ?? leastLoaded ?? (mayStart(entries, snapshot) ? undefined : joined);
}

/** The one with fewer tasks. Generators that must share do so among themselves if they can. */
function betterToJoin<E extends Entry>(best: E | undefined, entry: E): E {
  if (best === undefined) return entry;
  if (hasGenerators(best) !== hasGenerators(entry)) return hasGenerators(best) ? best : entry;
  return tasksOf(entry) < tasksOf(best) ? entry : best;
}

/**
 * Whether generators that spread may have another executor. They may never end, so they get half of those that other such tasks leave.
 */
function hasRoomForGenerators(entries: readonly Entry[], { executors, shared }: Limits, incarnation: string): boolean {
  const kept = entries.filter(
    (entry) => hasGenerators(entry) || (isWorking(entry) && !isIdle(entry) && !willBeFree(entry)),
  );
  const taken = kept.filter(hasGenerators);
  if (taken.length + 1 > (executors - (kept.length - taken.length)) / 2) return false;
  return (
    taken.filter(({ state }) => state.is === 'shared' && state.incarnation === incarnation).length <
    generatorsPerProcessor * shared
  );
}

/** Whether a new executor is on its way, or can be. */
function mayStart(entries: readonly Entry[], snapshot: Snapshot<Entry>): boolean {
  return (
    !snapshot.cannotStart() && (snapshot.freeCapacity() > 0 || entries.some(({ state }) => state.is === 'starting'))
  );
}

/** The oldest spare that fits, if possible one with the normal priority, and one that this finite generator has warmed up. */
function findSpare<E extends Entry>(request: PoolRequest, entries: readonly E[]): E | undefined {
  let cold: E | undefined;
  let lowered: E | undefined;
  const needsUnused = request.kind === 'actor' || request.kind === 'builtin';
  for (const entry of entries) {
    if (entry.state.is !== 'spare' || !entry.acceptsJobs || entry.spawnKey !== request.spawnKey) continue;
    if (needsUnused && entry.hasRunJobs === true) continue;
    if (entry.isLowered === true) lowered ??= entry;
    else if (request.kind === 'generator' && request.isFinite && entry.warmFor !== request.name) cold ??= entry;
    else return entry;
  }
  return cold ?? lowered;
}

function maxShared(request: PoolRequest, { shared, executors }: Limits): number {
  if (request.kind === 'builtin') return 1;
  if (request.kind === 'shared' && request.leavesOneFree === true) return Math.max(1, Math.min(shared, executors - 1));
  return shared;
}

function canShare({ state, acceptsJobs, returning, spawnKey }: Entry, request: PoolRequest): boolean {
  if (!acceptsJobs || returning === true || spawnKey !== request.spawnKey) return false;
  return state.is === 'shared' && state.incarnation === request.incarnation && !state.retired;
}

/** Whether the request's task will certainly release its executor. */
function willRelease(request: PoolRequest): boolean {
  return request.kind === 'function' || (request.kind === 'generator' && request.isRead);
}

function hasNewGenerator({ state, suspended }: Entry): boolean {
  return state.is === 'exclusive' && state.isNew === true && suspended === 0;
}

function isTakingTurn(entry: Entry): boolean {
  return entry.isTakingTurn === true && isWorking(entry);
}

function isSpare({ state }: Entry): boolean {
  return state.is === 'spare';
}
