// The agent's record of the child job results that only one executor refers to. Such a result is dropped when the
// executor garbage-collects the reference, or ends.

import { maxKeyBytes } from '@muster/store';

/** Requests whose payload is the key of a child job's result. Only `sole` needs a running job. */
export type ExclusiveOperation = 'sole' | 'sole-exposed' | 'sole-collected';

/** Tracks the results to which one executor has the only reference, each with the function that drops it. */
export class ExclusiveRefs {
  readonly #drops: Map<string, () => void> = new Map();

  add(key: string, drop: () => void): void {
    this.#drops.set(key, drop);
  }

  /**
   * Handles an executor's report that a reference was exposed or collected. False: the request is about something else.
   */
  handle({ operation, payload }: { readonly operation: string; readonly payload: Uint8Array }): boolean {
    if (operation !== 'sole-exposed' && operation !== 'sole-collected') return false;
    const key = exclusiveKeyOf(payload);
    if (operation === 'sole-collected') this.#drops.get(key)?.();
    this.#drops.delete(key);
    return true;
  }

  /** The executor is gone. */
  dropAll(): void {
    for (const drop of this.#drops.values()) drop();
    this.#drops.clear();
  }
}

export function exclusiveKeyOf(payload: Uint8Array): string {
  return Buffer.from(payload.subarray(0, maxKeyBytes)).toString();
}
