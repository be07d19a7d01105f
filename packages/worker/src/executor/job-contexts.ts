// Tracks, through async contexts, which job the running code belongs to. The owner gets the code's uncaught errors, and
// the holder is responsible for the timers, requests and programs that it starts.

import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';

/** The owner of timers, requests and programs: a job, an actor, or a value of `ctx.local`. */
export interface Holder {
  /** For the log: `the job "search"`. */
  readonly title: string;
  readonly isOver: boolean;
  /** It has ended with an error, or was aborted. Default: no. */
  readonly hasFailed?: boolean;
  /** It was aborted, or has failed and may be tried again, so nothing may go on working for it. Default: no. */
  readonly isCutOff?: boolean;
  /** It has ended, and its leftovers may keep running. Default: no. */
  readonly mayLeave?: boolean;
  /** It stays loaded between jobs. Default: no. */
  readonly isKept?: boolean;
  /** The job that has loaded such a value. */
  readonly loader?: Holder;
}

/** The job that code runs for. */
export interface Owner {
  readonly id: number;
  readonly host: object;
  readonly holder?: Holder;
  /** Its name, if it is a concurrent handler of an actor. */
  readonly handler?: string | undefined;
  /**
   * Called when one of its timers of `ms` is due. Returns whether the job was cancelled so long ago that the timer must
   * not fire.
   */
  mutes?(ms: number, timer?: object): boolean;
  /** Its async context. A field, because a map with weak keys would cost more than the rest of a short job. */
  scope: AsyncResource | undefined;
}

/** The owner of resources that outlive jobs: those of the jobs module, and of values that `ctx.local` has loaded. */
export const noJob: unique symbol = Symbol('everybody');

/** The context of code whose errors belong to `owner`, while the resources that it starts belong to `holder`. */
class Delegation {
  readonly owner: Owner | typeof noJob | undefined;
  readonly holder: Holder;

  constructor(owner: Owner | typeof noJob | undefined, holder: Holder) {
    this.owner = owner;
    this.holder = holder;
  }
}

const kind = 'MusterJob';
/** Avoids a finalizer for each resource. */
const manual = { requireManualDestroy: true };
/** Created before any user code runs, so that its context contains no stores of users. */
const clean = new AsyncResource(kind, manual);
const owners: AsyncLocalStorage<Owner | typeof noJob | Delegation> = new AsyncLocalStorage();

/**
 * Before Node 24, an active AsyncLocalStorage costs 0.7 µs per promise, and `enterWith` changes the current resource.
 * Since then it costs nothing, and `enterWith` changes the frame, which must be preserved.
 */
const tracksPromises: boolean = '_propagate' in AsyncLocalStorage.prototype;

const noop = (): void => undefined;

/** The last error in a microtask, with its owner. Before Node 24, it is reported outside of its context. */
let thrown: { readonly error: unknown; readonly owner: Owner | typeof noJob | undefined } | undefined;

/** Makes it possible to trace errors in microtasks. Only for processes that run nothing but jobs. */
export function trackMicrotasks(): void {
  if (!tracksPromises) return;
  const queue = globalThis.queueMicrotask;
  globalThis.queueMicrotask = function queueMicrotask(callback: () => void): void {
    if (typeof callback !== 'function') return queue(callback);
    queue(() => {
      try {
        callback();
      } catch (error) {
        thrown = { error, owner: currentOwner() };
        throw error;
      }
    });
  };
}

/** Runs code that belongs to no job. The caller's async stores remain available. */
export function asNoJob<T>(run: () => T): T {
  return owners.run(noJob, run);
}

/** Whether the current code belongs to no job. */
export function isNoJob(): boolean {
  return currentOwner() === noJob;
}

/** Runs code that belongs to a value that stays loaded, and to no job. */
export function asLoaded<T>(value: Holder, run: () => T): T {
  return owners.run(new Delegation(noJob, value), run);
}

/** Everything that `run` starts belongs to `holder`. Its errors are still those of the current job. */
export function onBehalfOf<T>(holder: Holder, run: () => T): T {
  return owners.run(new Delegation(currentOwner(), holder), run);
}

/** Undefined: the current code belongs to the jobs module, or that is unknown. */
export function currentHolder(): Holder | undefined {
  const store = owners.getStore();
  return store === noJob ? undefined : store?.holder;
}

export function currentOwner(): Owner | typeof noJob | undefined {
  const store = owners.getStore();
  return store instanceof Delegation ? store.owner : store;
}

/** Stops tracking promises until the next job starts. The owner of those created meanwhile is unknown. */
export function stopTracking(): void {
  if (tracksPromises) owners.disable();
}

/** Makes the owners of work visible again that began before tracking was stopped. */
export function resumeTracking(): void {
  if (owners.getStore() === undefined) owners.run(noJob, noop);
}

/** Runs code that belongs to no job, in a context without async stores. */
export function outside<T>(run: () => T): T {
  return clean.runInAsyncScope(run);
}

/** Tracks which job the running code belongs to. Each job has its own async context, which starts empty. */
export class JobContexts {
  readonly #untracked: WeakSet<Owner> = new WeakSet();
  #now: Owner | undefined;

  /** The job that the current code belongs to, if known. */
  get owner(): Owner | typeof noJob | undefined {
    return this.#now ?? currentOwner();
  }

  /** The job that caused this error, if known. Must be called while the error is being reported. */
  ownerOf(error: unknown): Owner | typeof noJob | undefined {
    if (thrown !== undefined && thrown.error === error) return thrown.owner;
    resumeTracking();
    return currentOwner();
  }

  /** Runs code of the job in its context, with the changes that its code made to it. */
  inside<T>(owner: Owner, run: () => T): T {
    const context = owner.scope ?? begin(owner);
    if (tracksPromises) return context.runInAsyncScope(run);
    return context.runInAsyncScope(() => {
      try {
        return run();
      } finally {
        owner.scope = new AsyncResource(kind, manual);
      }
    });
  }

  /** The job is the only one and very busy, so tracking its promises would cost too much. False: it costs nothing. */
  stopTrackingOf(owner: Owner): boolean {
    if (!tracksPromises) return false;
    stopTracking();
    this.#untracked.add(owner);
    return true;
  }

  /** Whether the job may have started work that cannot be assigned to it. */
  wasUntracked(owner: Owner): boolean {
    return this.#untracked.has(owner);
  }

  /** Applies until `run` returns, but not to work that it starts. */
  as<T>(owner: Owner, run: () => T): T {
    const before = this.#now;
    this.#now = owner;
    try {
      return run();
    } finally {
      this.#now = before;
    }
  }
}

function begin(owner: Owner): AsyncResource {
  return (owner.scope = clean.runInAsyncScope(() => owners.run(owner, () => new AsyncResource(kind, manual))));
}
