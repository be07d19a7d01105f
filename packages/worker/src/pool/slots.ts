import type { Isolation } from '../contract/executor.ts';
import type { Verdict } from '../wire/messages.ts';

/**
 * The states of an executor:
 *
 *     starting ──loaded──> spare ──> exclusive ──released──> settling ──clean──> spare
 *                            └────> shared (one incarnation, many tasks)            └──else──> ending
 */
export type SlotState =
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
  /** `tasks` changes in place with each job. */
  | { readonly is: 'shared'; readonly incarnation: string; tasks: number; readonly retired: boolean }
  | { readonly is: 'ending' };

/** A place for one executor. */
export interface Slot {
  state: SlotState;
  /** Its start options, as returned by `keyOf`. */
  readonly make: string;
  /** It accepts no more jobs. */
  spoiled: boolean;
  /** It was spoiled while it had shared jobs, which may run for long. Another executor has its place. Default: no. */
  readonly isReplaced?: boolean;
  /** It runs Muster's own actors, beside the maximum. Default: no. */
  readonly isAside?: boolean;
  /** Default: no. */
  readonly hasRunJobs?: boolean;
  /** The last finite stream that it has run. */
  warmFor?: string | undefined;
  /** It has a lower priority, which only root could raise again. Default: no. */
  readonly isLowered?: boolean;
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
  /** They were asked to. Default: no. */
  readonly returning?: boolean;
  /** That of its latest request. Only actors have one. */
  readonly yields?: ExecutorRequest['yields'];
}

/** A request for an executor. */
export interface ExecutorRequest {
  /** The name of its job, if the rule of growth applies to it. */
  readonly name?: string | undefined;
  readonly priority?: number | undefined;
  readonly isolation: Isolation;
  readonly incarnation: string;
  /** The task may keep its executor for an unlimited time, so others cannot wait for its end. */
  readonly parks: boolean;
  /** As in `AcquireOptions`. */
  readonly isRead?: boolean | undefined;
  /** See `JobEntry`. Default: no. */
  readonly isFinite?: boolean;
  /** It is finite, and no job of its kind waits for it. Default: no. */
  readonly mayRequest?: boolean;
  /** It takes no spare that has run jobs. Default: no. */
  readonly fresh?: boolean;
  /** See `AcquireOptions`. Default: no. */
  readonly aside?: boolean;
  /** See `AcquireOptions`. Default: no. */
  readonly leavesRoom?: boolean;
  /** See `AcquireOptions`. */
  readonly yields?: (() => boolean) | undefined;
  /** See `AcquireOptions`. Default: no. */
  readonly isPatient?: boolean;
  /** See `AcquireOptions`. */
  readonly waitsForProcessor?: (() => void) | undefined;
  /** The required start options. */
  readonly make: string;
}

export interface Limits {
  /** Maximum number of processes. */
  readonly executors: number;
  /** Maximum number of shared executors per incarnation. */
  readonly shared: number;
  /** Additional executors whose jobs only wait for jobs that they requested. Default: 64. */
  readonly suspended?: number;
}

/** `evict` ends an idle shared executor, to wait for a new one in its place. */
export type Choice<S extends Slot> =
  | { readonly do: 'take'; readonly slot: S }
  | { readonly do: 'wait' }
  | { readonly do: 'evict'; readonly slot: S }
  | { readonly do: 'refuse' };

/**
 * Chooses an executor. A shared executor of the same incarnation is used at once, the least loaded one first. If all of
 * them are busy and more are allowed, a spare is added; but nobody waits for a new process if a shared one exists,
 * because one more task there costs less than the start. No job is added next to an aborted one, because both would be
 * killed if that does not end. Jobs wait only for executors that will certainly be free: a starting one, or one whose
 * job never parks or is being read. Waiting for a parked job could be a deadlock.
 */
export function choose<S extends Slot>(
  slots: Iterable<S>,
  waiting: () => readonly ExecutorRequest[],
  wish: ExecutorRequest,
  limits: Limits,
): Choice<S> {
  const every = [...slots];
  const all = openTo(every, wish, limits);
  const slot = findSlot(all, wish, limits);
  if (slot !== undefined) return { do: 'take', slot };
  const idle = all.find(isIdle);
  // This is the usual case under load, and the other checks get slower with each waiting job.
  if (idle === undefined && all.some(willBeFree)) return { do: 'wait' };
  if (idle === undefined && wish.isPatient === true && takesTurns(all, waiting)) return { do: 'wait' };
  if (idle === undefined && isStream(wish) && (all.some(hasNewStream) || waiting().some(isStream)))
    return { do: 'wait' };
  // Muster's own actors leave their place as soon as they have their executor.
  const before = waiting().filter(({ aside }) => aside !== true);
  if (all.filter(isWorking).length + executorsFor([...before, wish]) <= limits.executors) return { do: 'wait' };
  if (wish.isolation === 'shared' && all.some((own) => canShare(own, wish))) return { do: 'wait' };
  if (idle !== undefined) return { do: 'evict', slot: idle };
  if (isActor(wish)) return { do: all === every && waiting().some(willRelease) ? 'wait' : 'refuse' };
  const mayWait = wish.aside === true || waiting().some(willRelease) || getsExtraRoom(all, [...before, wish], limits);
  return { do: mayWait ? 'wait' : 'refuse' };
}

/** Whether `extraRoom` will have a place for the last of these requests, after those before it have got theirs. */
function getsExtraRoom(all: readonly Slot[], requests: readonly ExecutorRequest[], limits: Limits): boolean {
  if (!all.some(hasActors) && !requests.some(isActor)) return false;
  const others = all.filter((slot) => isWorking(slot) && !hasActors(slot));
  const needed = executorsFor(requests.filter((request) => !isActor(request)));
  return others.every(({ state }) => state.is === 'shared') && others.length + needed <= limits.shared + 1;
}

/** The executors that count for this request. Once actors have the maximum, a further actor gets none that is meant for calls. */
export function openTo<S extends Slot>(all: readonly S[], wish: ExecutorRequest, limits: Limits): readonly S[] {
  if (!isActor(wish) || all.filter(hasActors).length < limits.executors) return all;
  return all.filter((slot) => hasActors(slot) || canShare(slot, wish));
}

/**
 * Places beyond the maximum. Calls get one while actors that cannot be stopped have all others, or leave them to shared jobs, which
 * may never end either. An executor that will not count anyway gets one to start in, unless it can wait for a place.
 */
export function extraRoom(slots: Iterable<Slot>, waiting: readonly ExecutorRequest[], limits: Limits): number {
  const all = [...slots];
  const kept = all.filter((slot) => tasksOf(slot) > 0 && !isBeyondLimit(slot) && !willBeFree(slot));
  const ofActors = kept.filter(hasActors).length;
  const ofJobs = Math.min(kept.length - ofActors, limits.shared);
  const forCalls = ofActors === 0 ? 0 : Math.max(0, ofActors + ofJobs + 1 - limits.executors);
  return waiting.some(({ aside }) => aside) && !all.some(willBeFree) ? forCalls + 1 : forCalls;
}

/** Whether it is for an actor whose executor counts towards the maximum. */
export function isActor({ yields, aside }: ExecutorRequest): boolean {
  return yields !== undefined && aside !== true;
}

function hasActors(slot: Slot): boolean {
  return slot.yields !== undefined && tasksOf(slot) > 0 && !isBeyondLimit(slot);
}

/**
 * The executor to use now, if any. Because of aborted jobs, there may be more shared executors than allowed. The
 * additional ones stay idle; otherwise the next mass abort would affect them all.
 */
export function findSlot<S extends Slot>(all: readonly S[], wish: ExecutorRequest, limits: Limits): S | undefined {
  if (wish.isolation === 'exclusive') return findSpare(all, wish);
  let idle: S | undefined;
  let least: S | undefined;
  let busy = 0;
  for (const slot of all) {
    if (!canShare(slot, wish) || slot.aborted > 0 || (isSuspended(slot) && !mayResume(all, limits))) continue;
    const tasks = tasksOf(slot);
    if (tasks === 0) idle ??= slot;
    else busy += 1;
    if (tasks > 0 && (least === undefined || tasks < tasksOf(least))) least = slot;
  }
  if (busy >= mostShared(wish, limits)) return least;
  const spare = idle ?? findSpare(all, wish);
  // A spare beyond the maximum is for those who have no other.
  const isExtra = spare !== idle && least !== undefined && all.filter(isWorking).length >= limits.executors;
  return isExtra ? least : (spare ?? least);
}

/** The oldest spare that fits, if possible one with the normal priority, and one that this finite stream has warmed up. */
function findSpare<S extends Slot>(all: readonly S[], { make, fresh, isFinite, name }: ExecutorRequest): S | undefined {
  let cold: S | undefined;
  let lowered: S | undefined;
  for (const slot of all) {
    if (slot.state.is !== 'spare' || slot.spoiled || slot.make !== make || (fresh === true && slot.hasRunJobs === true))
      continue;
    if (slot.isLowered === true) lowered ??= slot;
    else if (isFinite === true && slot.warmFor !== name) cold ??= slot;
    else return slot;
  }
  return cold ?? lowered;
}

function mostShared({ aside, leavesRoom }: ExecutorRequest, { shared, executors }: Limits): number {
  if (aside === true) return 1;
  return leavesRoom === true ? Math.max(1, Math.min(shared, executors - 1)) : shared;
}

/** Executors that can end: spares and idle shared executors beyond their limits. Of equal ones, the longest idle come first. */
export function unneeded<S extends Slot>(slots: Iterable<S>, spares: (make: string) => number, limits: Limits): S[] {
  const all = [...slots].toSorted((a, b) => a.idleSince - b.idleSince);
  const makes = new Set(all.map(({ make }) => make));
  const shared = all.filter(({ state }) => state.is === 'shared');
  const beyond = shared.filter((slot, at) => {
    const others = shared.filter(
      (other, where) => ownerOf(other) === ownerOf(slot) && other.make === slot.make && (where > at || !isIdle(other)),
    );
    return isIdle(slot) && others.length >= limits.shared;
  });
  const idle = [...makes].flatMap((make) => {
    const spare = all.filter((slot) => slot.state.is === 'spare' && slot.make === make);
    spare.sort((a, b) => worthOf(a) - worthOf(b));
    return spare.slice(0, Math.max(0, spare.length - spares(make)));
  });
  return [...idle, ...beyond];
}

/** Spares with the normal priority stay, and among them those that jobs have warmed up: their code, caches and `ctx.local`. */
function worthOf({ isLowered, hasRunJobs }: Slot): number {
  return (isLowered === true ? 0 : 2) + (hasRunJobs === true ? 1 : 0);
}

/** The number of executors for these requests. Requests of one incarnation can share one. */
export function executorsFor(wishes: readonly ExecutorRequest[]): number {
  const exclusive = wishes.filter(({ isolation }) => isolation === 'exclusive').length;
  const shared = wishes.filter(({ isolation }) => isolation === 'shared');
  return exclusive + new Set(shared.map(({ incarnation, make }) => `${incarnation} ${make}`)).size;
}

/**
 * Whether the executor will certainly be free again, because its job never parks or is being read, its users are idle, or all of its jobs
 * were asked to end: if they do not, the executor does.
 */
export function willBeFree(slot: Slot): boolean {
  const isRead = slot.state.is === 'exclusive' && slot.state.isRead === true && slot.suspended === 0;
  return slot.isAside !== true && (slot.offered || slot.returning === true || isRead || endsByItself(slot));
}

/** Idle users give their executor back only when a new job asks for it. */
function endsByItself({ state, suspended, leaving }: Slot): boolean {
  return leaving || (state.is === 'exclusive' && !state.parks && suspended === 0);
}

/**
 * Whether all of its jobs wait for jobs that they requested. Then it uses no processor, and another one may run in its
 * place.
 */
export function isSuspended(slot: Slot): boolean {
  return slot.suspended > 0 && isTaken(slot) && slot.suspended >= (slot.state.is === 'shared' ? slot.state.tasks : 1);
}

/**
 * Whether a suspended executor may resume: if there is room, or if none of the active ones will be free by itself,
 * because their jobs may wait for this one.
 */
export function mayResume(slots: Iterable<Slot>, limits: Limits): boolean {
  const working = [...slots].filter(isWorking);
  return working.length < limits.executors || !working.some(endsByItself);
}

/** Whether an executor is with a task that yields, or on its way to one. */
function takesTurns(all: readonly Slot[], waiting: () => readonly ExecutorRequest[]): boolean {
  const yields = (user: Slot | ExecutorRequest): boolean => user.yields?.() === true;
  return all.some((slot) => isWorking(slot) && yields(slot)) || waiting().some(yields);
}

/** Whether it is for an exclusive stream. */
export function isStream({ name, parks }: ExecutorRequest): boolean {
  return name !== undefined && parks;
}

/** Whether it is for a function, or waits for memory like one. */
export function waitsForMemory(wish: ExecutorRequest): wish is ExecutorRequest & { readonly name: string } {
  return wish.name !== undefined && (!wish.parks || wish.isFinite === true);
}

function hasNewStream({ state, suspended }: Slot): boolean {
  return state.is === 'exclusive' && state.isNew === true && suspended === 0;
}

/** Whether it will certainly release its executor. */
function willRelease({ isolation, parks, isRead }: ExecutorRequest): boolean {
  return isolation === 'exclusive' && (!parks || isRead === true);
}

/** Whether it is in use. */
function isTaken({ state }: Slot): boolean {
  return state.is === 'exclusive' || state.is === 'shared';
}

function isWorking(slot: Slot): boolean {
  return isTaken(slot) && !isBeyondLimit(slot);
}

/** Whether it does not count towards the maximum number of executors. */
function isBeyondLimit(slot: Slot): boolean {
  return slot.isReplaced === true || slot.isAside === true || isSuspended(slot);
}

/** Number of executors that may be added. Negative for a moment after a suspended one resumes. */
export function roomOf(slots: ReadonlySet<Slot>, { executors }: Limits): number {
  return executors - slots.size + [...slots].filter(isBeyondLimit).length;
}

export function tasksOf({ state }: Slot): number {
  return state.is === 'shared' ? state.tasks : 0;
}

function canShare({ state, spoiled, returning, make }: Slot, wish: ExecutorRequest): boolean {
  if (spoiled || returning === true || make !== wish.make) return false;
  return state.is === 'shared' && state.incarnation === wish.incarnation && !state.retired;
}

function ownerOf({ state }: Slot): string | undefined {
  return state.is === 'shared' ? state.incarnation : undefined;
}

export function isIdle({ state }: Slot): boolean {
  return state.is === 'shared' && state.tasks === 0;
}
