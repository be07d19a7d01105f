import type { Isolation } from '../contract/executor.ts';
import type { Verdict } from '../wire/messages.ts';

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
  /** `tasks` changes in place with each job. */
  | { readonly is: 'shared'; readonly incarnation: string; tasks: number; readonly retired: boolean }
  | { readonly is: 'ending' };

/** A place for one executor. */
export interface Entry {
  state: EntryState;
  /** Its start options, as returned by `keyOf`. */
  readonly spawnKey: string;
  /** False: it ends after its running jobs. */
  acceptsJobs: boolean;
  /** It was spoiled while it had shared jobs, which may run for long. Another executor has its place. Default: no. */
  readonly isReplaced?: boolean;
  /** It runs Muster's own actors, beside the maximum. Default: no. */
  readonly isBuiltin?: boolean;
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
  readonly spawnKey: string;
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
export type Choice<S extends Entry> =
  | { readonly do: 'take'; readonly entry: S }
  | { readonly do: 'wait' }
  | { readonly do: 'evict'; readonly entry: S }
  | { readonly do: 'refuse' };

/**
 * Chooses an executor. A shared executor of the same incarnation is used at once, the least loaded one first. If all of
 * them are busy and more are allowed, a spare is added; but nobody waits for a new process if a shared one exists,
 * because one more task there costs less than the start. No job is added next to an aborted one, because both would be
 * killed if that does not end. Jobs wait only for executors that will certainly be free: a starting one, or one whose
 * job never parks or is being read. Waiting for a parked job could be a deadlock.
 */
export function choose<S extends Entry>(
  entries: Iterable<S>,
  waiting: () => readonly ExecutorRequest[],
  request: ExecutorRequest,
  limits: Limits,
): Choice<S> {
  const every = [...entries];
  const all = openTo(every, request, limits);
  const entry = findEntry(all, request, limits);
  if (entry !== undefined) return { do: 'take', entry };
  const idle = all.find(isIdle);
  // This is the usual case under load, and the other checks get slower with each waiting job.
  if (idle === undefined && all.some(willBeFree)) return { do: 'wait' };
  if (idle === undefined && request.isPatient === true && takesTurns(all, waiting)) return { do: 'wait' };
  if (idle === undefined && isStream(request) && (all.some(hasNewStream) || waiting().some(isStream)))
    return { do: 'wait' };
  // Muster's own actors leave their place as soon as they have their executor.
  const before = waiting().filter(({ aside }) => aside !== true);
  if (all.filter(isWorking).length + executorsFor([...before, request]) <= limits.executors) return { do: 'wait' };
  if (request.isolation === 'shared' && all.some((own) => canShare(own, request))) return { do: 'wait' };
  if (idle !== undefined) return { do: 'evict', entry: idle };
  if (isActor(request)) return { do: all === every && waiting().some(willRelease) ? 'wait' : 'refuse' };
  const mayWait =
    request.aside === true || waiting().some(willRelease) || getsExtraCapacity(all, [...before, request], limits);
  return { do: mayWait ? 'wait' : 'refuse' };
}

/** Whether `extraCapacity` will have a place for the last of these requests, after those before it have got theirs. */
function getsExtraCapacity(all: readonly Entry[], requests: readonly ExecutorRequest[], limits: Limits): boolean {
  if (!all.some(hasActors) && !requests.some(isActor)) return false;
  const others = all.filter((entry) => isWorking(entry) && !hasActors(entry));
  const needed = executorsFor(requests.filter((request) => !isActor(request)));
  return others.every(({ state }) => state.is === 'shared') && others.length + needed <= limits.shared + 1;
}

/** The executors that count for this request. Once actors have the maximum, a further actor gets none that is meant for calls. */
export function openTo<S extends Entry>(all: readonly S[], request: ExecutorRequest, limits: Limits): readonly S[] {
  if (!isActor(request) || all.filter(hasActors).length < limits.executors) return all;
  return all.filter((entry) => hasActors(entry) || canShare(entry, request));
}

/**
 * Places beyond the maximum. Calls get one while actors that cannot be stopped have all others, or leave them to shared jobs, which
 * may never end either. An executor that will not count anyway gets one to start in, unless it can wait for a place.
 */
export function extraCapacity(entries: Iterable<Entry>, waiting: readonly ExecutorRequest[], limits: Limits): number {
  const all = [...entries];
  const kept = all.filter((entry) => tasksOf(entry) > 0 && !isBeyondLimit(entry) && !willBeFree(entry));
  const ofActors = kept.filter(hasActors).length;
  const ofJobs = Math.min(kept.length - ofActors, limits.shared);
  const forCalls = ofActors === 0 ? 0 : Math.max(0, ofActors + ofJobs + 1 - limits.executors);
  return waiting.some(({ aside }) => aside) && !all.some(willBeFree) ? forCalls + 1 : forCalls;
}

/** Whether it is for an actor whose executor counts towards the maximum. */
export function isActor({ yields, aside }: ExecutorRequest): boolean {
  return yields !== undefined && aside !== true;
}

function hasActors(entry: Entry): boolean {
  return entry.yields !== undefined && tasksOf(entry) > 0 && !isBeyondLimit(entry);
}

/**
 * The executor to use now, if any. Because of aborted jobs, there may be more shared executors than allowed. The
 * additional ones stay idle; otherwise the next mass abort would affect them all.
 */
export function findEntry<S extends Entry>(all: readonly S[], request: ExecutorRequest, limits: Limits): S | undefined {
  if (request.isolation === 'exclusive') return findSpare(all, request);
  let idle: S | undefined;
  let leastLoaded: S | undefined;
  let busy = 0;
  for (const entry of all) {
    if (!canShare(entry, request) || entry.aborted > 0 || (isSuspended(entry) && !mayResume(all, limits))) continue;
    const tasks = tasksOf(entry);
    if (tasks === 0) idle ??= entry;
    else busy += 1;
    if (tasks > 0 && (leastLoaded === undefined || tasks < tasksOf(leastLoaded))) leastLoaded = entry;
  }
  if (busy >= maxShared(request, limits)) return leastLoaded;
  const spare = idle ?? findSpare(all, request);
  // A spare beyond the maximum is for those who have no other.
  const isExtra = spare !== idle && leastLoaded !== undefined && all.filter(isWorking).length >= limits.executors;
  return isExtra ? leastLoaded : (spare ?? leastLoaded);
}

/** The oldest spare that fits, if possible one with the normal priority, and one that this finite stream has warmed up. */
function findSpare<S extends Entry>(
  all: readonly S[],
  { spawnKey, fresh, isFinite, name }: ExecutorRequest,
): S | undefined {
  let cold: S | undefined;
  let lowered: S | undefined;
  for (const entry of all) {
    if (
      entry.state.is !== 'spare' ||
      !entry.acceptsJobs ||
      entry.spawnKey !== spawnKey ||
      (fresh === true && entry.hasRunJobs === true)
    )
      continue;
    if (entry.isLowered === true) lowered ??= entry;
    else if (isFinite === true && entry.warmFor !== name) cold ??= entry;
    else return entry;
  }
  return cold ?? lowered;
}

function maxShared({ aside, leavesRoom }: ExecutorRequest, { shared, executors }: Limits): number {
  if (aside === true) return 1;
  return leavesRoom === true ? Math.max(1, Math.min(shared, executors - 1)) : shared;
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

/** The number of executors for these requests. Requests of one incarnation can share one. */
export function executorsFor(requests: readonly ExecutorRequest[]): number {
  const exclusive = requests.filter(({ isolation }) => isolation === 'exclusive').length;
  const shared = requests.filter(({ isolation }) => isolation === 'shared');
  return exclusive + new Set(shared.map(({ incarnation, spawnKey }) => `${incarnation} ${spawnKey}`)).size;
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
 * Whether all of its jobs wait for jobs that they requested. Then it uses no processor, and another one may run in its
 * place.
 */
export function isSuspended(entry: Entry): boolean {
  return (
    entry.suspended > 0 && isTaken(entry) && entry.suspended >= (entry.state.is === 'shared' ? entry.state.tasks : 1)
  );
}

/**
 * Whether a suspended executor may resume: if there is room, or if none of the active ones will be free by itself,
 * because their jobs may wait for this one.
 */
export function mayResume(entries: Iterable<Entry>, limits: Limits): boolean {
  const working = [...entries].filter(isWorking);
  return working.length < limits.executors || !working.some(endsByItself);
}

/** Whether an executor is with a task that yields, or on its way to one. */
function takesTurns(all: readonly Entry[], waiting: () => readonly ExecutorRequest[]): boolean {
  const yields = (user: Entry | ExecutorRequest): boolean => user.yields?.() === true;
  return all.some((entry) => isWorking(entry) && yields(entry)) || waiting().some(yields);
}

/** Whether it is for an exclusive stream. */
export function isStream({ name, parks }: ExecutorRequest): boolean {
  return name !== undefined && parks;
}

/** Whether it is for a function, or waits for memory like one. */
export function waitsForMemory(request: ExecutorRequest): request is ExecutorRequest & { readonly name: string } {
  return request.name !== undefined && (!request.parks || request.isFinite === true);
}

function hasNewStream({ state, suspended }: Entry): boolean {
  return state.is === 'exclusive' && state.isNew === true && suspended === 0;
}

/** Whether it will certainly release its executor. */
function willRelease({ isolation, parks, isRead }: ExecutorRequest): boolean {
  return isolation === 'exclusive' && (!parks || isRead === true);
}

/** Whether it is in use. */
function isTaken({ state }: Entry): boolean {
  return state.is === 'exclusive' || state.is === 'shared';
}

function isWorking(entry: Entry): boolean {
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

function canShare({ state, acceptsJobs, returning, spawnKey }: Entry, request: ExecutorRequest): boolean {
  if (!acceptsJobs || returning === true || spawnKey !== request.spawnKey) return false;
  return state.is === 'shared' && state.incarnation === request.incarnation && !state.retired;
}

function ownerOf({ state }: Entry): string | undefined {
  return state.is === 'shared' ? state.incarnation : undefined;
}

export function isIdle({ state }: Entry): boolean {
  return state.is === 'shared' && state.tasks === 0;
}
