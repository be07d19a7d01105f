import { pause, type Clock } from '@muster/base';
import type { Store } from '@muster/store';

/** Milliseconds before each further try to remove an object. Afterwards it is left to the lease of its store. */
const retries = [100, 1_000, 5_000];

/** Removes objects that no reader needs any more, while their owner goes on. */
export class Removal {
  readonly #clock: Clock;
  readonly #under = new Set<Promise<unknown>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the objects are gone, or left to their store. */
  async remove(store: Pick<Store, 'ref'>, keys: readonly string[]): Promise<void> {
    const removing = Promise.all(keys.map((key) => this.#remove(store, key)));
    this.#under.add(removing);
    await removing;
    this.#under.delete(removing);
  }

  /** The same after `ms`, for readers that tell nobody when they are done. */
  async removeLater(store: Pick<Store, 'ref'>, keys: readonly string[], ms: number): Promise<void> {
    const removing = pause(ms, { clock: this.#clock, holdsProcess: true }).then(() =>
      Promise.all(keys.map((key) => this.#remove(store, key))),
    );
    this.#under.add(removing);
    await removing;
    this.#under.delete(removing);
  }

  /** Resolves when all that was asked for has been tried. */
  async settled(): Promise<void> {
    await Promise.all(this.#under);
  }

  async #remove(store: Pick<Store, 'ref'>, key: string): Promise<void> {
    for (const wait of [...retries, undefined]) {
      try {
        return await store.ref(key).drop();
      } catch {
        if (wait !== undefined) await pause(wait, { clock: this.#clock, holdsProcess: true });
      }
    }
  }
}
