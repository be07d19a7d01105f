// The decisions of the reaper as a pure state machine: which process trees to kill or suspend when its agent dies,
// falls silent or loses its lease. `main.ts` performs the effects.

import type { ProcessTree } from './processes.ts';
import type { FromReaper, ToReaper } from './messages.ts';

/** A process tree to kill, and its working directory. */
export interface WatchedTree {
  readonly prey: ProcessTree;
  readonly dir: string;
  /** Another copy of the service may take its work over. */
  readonly isLeased?: boolean | undefined;
  /** Like `isLeased`, but it has state that a kill would lose, so it is suspended instead. */
  readonly isSuspendable?: boolean | undefined;
}

/** The state of a reaper. Times are ms of its own monotonic clock. */
export interface ReaperState extends Watch {
  /** The lease in ms. Infinity until the agent's `hello`; nothing is watched before that. */
  readonly lease: number;
  /** See `hello`. */
  readonly patience?: number | undefined;
  readonly scratch: string;
  /** See `tidy`. */
  readonly lock?: string;
  readonly trees: ReadonlyMap<number, WatchedTree>;
  /** See `renewed`. */
  readonly heldUntil?: number;
  readonly isLapsed?: boolean;
  readonly over: boolean;
}

export type ReaperEvent =
  | { readonly type: 'message'; readonly message: ToReaper; readonly now: number }
  /** Every `interval(lease)`. */
  | { readonly type: 'tick'; readonly now: number }
  /** The agent's pipe has ended, because the agent died or closed it. */
  | { readonly type: 'closed' };

export type ReaperEffect =
  | { readonly do: 'answer'; readonly message: FromReaper }
  | { readonly do: 'suspend' | 'continue'; readonly trees: readonly WatchedTree[] }
  /** Kill only these, and go on. */
  | { readonly do: 'kill'; readonly trees: readonly WatchedTree[]; readonly why: string }
  /** Kill the watched process trees, remove these directories, and exit. */
  | {
      readonly do: 'reap';
      readonly trees: readonly WatchedTree[];
      readonly dirs: readonly string[];
      readonly why: string;
    };

/** Number of checks per lease. */
const checksPerLease = 10;

/** Interval between two checks in ms. */
export function interval(lease: number): number {
  return lease / checksPerLease;
}

export function newReaper(now: number): ReaperState {
  return { lease: Infinity, scratch: '', trees: new Map(), heardAt: now, checkedAt: now, over: false };
}

/** When the last message arrived, and when this side last checked its clock. */
interface Watch {
  readonly heardAt: number;
  readonly checkedAt: number;
}

/**
 * How long the other side was silent in ms, if more than `max`, otherwise 0. Silence counts only while this process
 * was running: a late check is skipped, and waiting messages are read before the next one. `every` is the check
 * interval.
 */
function silence({ heardAt, checkedAt }: Watch, { max, every }: { max: number; every: number }, now: number): number {
  const late = now - checkedAt > 2 * every;
  return !late && now - heardAt > max ? now - heardAt : 0;
}

/** Decides what the reaper does after an event, without I/O. The reaper acts once, and ignores later events. */
export function reap(state: ReaperState, event: ReaperEvent): [ReaperState, readonly ReaperEffect[]] {
  if (state.over) return [state, []];
  const [next, effects] = decide(state, event);
  if (event.type === 'closed' || next.over) return [next, effects];
  // Only a renewal ends a lapse. A check begins it.
  const isLapsed = (event.type === 'tick' || state.isLapsed === true) && event.now >= (next.heldUntil ?? Infinity);
  const after = { ...next, isLapsed };
  return [after, [...signalsBetween(state, after), ...effects]];
}

function signalsBetween(before: ReaperState, after: ReaperState): ReaperEffect[] {
  if (before.isLapsed !== true && after.isLapsed !== true) return [];
  const trees = [...after.trees.values()];
  const stopping = trees.filter(({ prey }) => isSuspended(after, prey) && !isSuspended(before, prey));
  const continuing = trees.filter(({ prey }) => isSuspended(before, prey) && !isSuspended(after, prey));
  const signals = [
    { do: 'suspend', trees: stopping },
    { do: 'continue', trees: continuing },
  ] as const;
  return signals.filter((signal) => signal.trees.length > 0);
}

function isSuspended({ isLapsed, trees }: ReaperState, { pid }: ProcessTree): boolean {
  return isLapsed === true && trees.get(pid)?.isSuspendable === true;
}

function decide(state: ReaperState, event: ReaperEvent): [ReaperState, readonly ReaperEffect[]] {
  switch (event.type) {
    case 'message':
      return handleMessage({ ...state, heardAt: event.now }, event.message);
    case 'tick':
      return tick(state, event.now);
    case 'closed':
      // Nobody else uses the scratch directory, so it is removed completely.
      return act(state, 'the agent has ended', [state.scratch, state.lock ?? '']);
  }
}

function handleMessage(state: ReaperState, message: ToReaper): [ReaperState, readonly ReaperEffect[]] {
  const trees = new Map(state.trees);
  switch (message.type) {
    case 'hello':
      return [{ ...state, lease: message.lease, patience: message.patience, scratch: message.scratch }, []];
    case 'beat':
      return [state, [{ do: 'answer', message: { type: 'beat' } }]];
    case 'renewed':
      return [{ ...state, heldUntil: state.heardAt + message.ms }, []];
    case 'continue':
      return [state, [{ do: 'continue', trees: [...trees.values()].filter((tree) => tree.isSuspendable === true) }]];
    case 'tidy':
      return [{ ...state, lock: message.dir }, []];
    case 'forget':
      trees.delete(message.pid);
      return [{ ...state, trees }, []];
    case 'watch': {
      const { prey, dir, isLeased, isSuspendable } = message;
      trees.set(prey.pid, { prey, dir, isLeased, isSuspendable });
      return [{ ...state, trees }, [{ do: 'answer', message: { type: 'watching', pid: prey.pid } }]];
    }
  }
}

function tick(state: ReaperState, now: number): [ReaperState, readonly ReaperEffect[]] {
  const silentMs = silence(state, { max: state.lease, every: interval(state.lease) }, now);
  const next = { ...state, checkedAt: now };
  if (silentMs === 0) return [next, []];
  const why = `the agent was silent for ${Math.round(silentMs)} ms`;
  if (silentMs <= (state.patience ?? 0)) return killLeased(next, why);
  // A stopped agent may continue and start new executors, so their directories remain.
  const dirs = Array.from(state.trees.values(), ({ dir }) => dir);
  return act(next, why, dirs);
}

function killLeased(state: ReaperState, why: string): [ReaperState, readonly ReaperEffect[]] {
  const leased = [...state.trees.values()].filter(({ isLeased }) => isLeased === true);
  if (leased.length === 0) return [state, []];
  const trees = new Map([...state.trees].filter(([, tree]) => !leased.includes(tree)));
  return [{ ...state, trees }, [{ do: 'kill', trees: leased, why }]];
}

function act(state: ReaperState, why: string, dirs: readonly string[]): [ReaperState, readonly ReaperEffect[]] {
  const trees = [...state.trees.values()];
  return [{ ...state, over: true }, [{ do: 'reap', trees, dirs: dirs.filter(Boolean), why }]];
}
