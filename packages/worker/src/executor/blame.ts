// Decides which job in an executor is responsible for an uncaught error or a printed line.

import type { JobContexts, Owner } from './job-contexts.ts';

/** The known origin of an uncaught error or a printed line. */
export interface ErrorScene<T> {
  /** The job that caused it. `everybody`: a resource that outlives jobs. Undefined: unknown. */
  readonly owner: T | 'everybody' | undefined;
  /** The jobs that are running here. */
  readonly running: readonly T[];
  /** Whether other jobs may use a connection that the owner, which has ended, has left open. */
  readonly isShared: () => boolean;
  /** Whether work of this job may have no owner. */
  readonly isUntracked: (job: T) => boolean;
  /** Whether work without an owner may belong to an ended job. */
  readonly hasStrays: boolean;
}

/**
 * The affected party: one job; `nobody` that still runs; or `anybody`, because a running job may wait for the failed work.
 * A job gets an error only if it is certainly its own, because the text may be confidential.
 */
export type Blame<T> = { readonly job: T } | 'nobody' | 'anybody';

function blameOf<T>({ owner, running, isShared, isUntracked, hasStrays }: ErrorScene<T>): Blame<T> {
  if (running.length === 0) return 'nobody';
  if (owner !== undefined && owner !== 'everybody') {
    if (running.includes(owner)) return { job: owner };
    return isShared() ? 'anybody' : 'nobody';
  }
  const [only, other] = running;
  const isOfOnly = owner === undefined && only !== undefined && other === undefined && isUntracked(only) && !hasStrays;
  return isOfOnly ? { job: only } : 'anybody';
}

/** An object, so that a test build can replace the rule. */
export const blaming: { of: <T>(scene: ErrorScene<T>) => Blame<T> } = { of: blameOf };

/** Records the leftovers of ended jobs in an executor, to decide which job a later uncaught error belongs to. */
export class BlameTracker {
  readonly #contexts: JobContexts;
  /** Ended jobs whose connections others may use. */
  readonly #lenders: WeakSet<Owner> = new WeakSet();
  #hasStrays = false;

  constructor(contexts: JobContexts) {
    this.#contexts = contexts;
  }

  ended(job: Owner): void {
    this.#hasStrays ||= this.#contexts.wasUntracked(job);
  }

  leftConnections(job: Owner): void {
    this.#lenders.add(job);
  }

  /** `sharesPool`: whether the owner ran beside other jobs, and any of them has left a connection. */
  of(owner: ErrorScene<Owner>['owner'], running: readonly Owner[], sharesPool: () => boolean): Blame<Owner> {
    const isShared = (): boolean => (typeof owner === 'object' && this.#lenders.has(owner)) || sharesPool();
    const isUntracked = (job: Owner): boolean => this.#contexts.wasUntracked(job);
    return blaming.of({ owner, running, isShared, isUntracked, hasStrays: this.#hasStrays });
  }
}
