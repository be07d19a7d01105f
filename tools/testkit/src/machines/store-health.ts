// Holds the injected problems of a simulated store, and makes its requests fail or wait accordingly.
import type { Clock } from '@muster/rexi';
import { StoreError } from '@muster/store';

/** Temporary problems of a store. */
export type StoreProblem = 'failing' | 'full' | 'slow';

/** Delay of a slow store's answer in ms. */
const slowness = 700;

/** The current problems of one store, and their effects on requests. */
export class StoreHealth {
  /** Each with a function to call when it affects a request. */
  readonly #ailments: Set<{ readonly what: StoreProblem; readonly felt: () => void }> = new Set();
  /** Deletes all values. Returns whether there were any. */
  lose: () => boolean = () => false;

  /** Starts a problem. The returned function ends it. */
  ail(what: StoreProblem, felt: () => void): () => void {
    const ailment = { what, felt };
    this.#ailments.add(ailment);
    return () => void this.#ailments.delete(ailment);
  }

  /** @throws StoreError `lost`, or `full` for a request that stores something */
  check(keeps: boolean): void {
    if (this.#has('failing')) throw new StoreError('lost', { detail: 'the store fails' });
    if (keeps && this.#has('full')) throw new StoreError('full', { detail: 'the store is full' });
  }

  /** Resolves at once, or after the delay of a slow store. */
  async answered(clock: Clock): Promise<void> {
    if (this.#has('slow')) await new Promise<void>((resolve) => clock.after(slowness, resolve));
  }

  #has(what: StoreProblem): boolean {
    const found = [...this.#ailments].filter((ailment) => ailment.what === what);
    for (const { felt } of found) felt();
    return found.length > 0;
  }
}
