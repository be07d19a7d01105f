/**
 * Decides which topic or group name owns a broker key, where the encoding of earlier releases gives several names the
 * same key.
 */
import { encodeName } from '@muster/base';

/** Stores `name` as the owner of a key unless it has one, in one step. Returns the owner. */
type Claim = (name: string) => Promise<string>;

/**
 * Resolves collisions between names that the released encoding maps to the same key. The first one that is used owns that key, so
 * it finds what earlier builds stored, and works beside them. All others need keys of their own. The server remembers the owners.
 */
export class KeyOwners {
  readonly #decided = new Map<string, boolean>();
  /** The decisions that the server has confirmed since the last `doubt`. */
  readonly #confirmed = new Set<string>();

  /** Whether this topic, or this group of it, owns its released key. Asks the server once. */
  async claim(topic: string, group: string | undefined, claim: Claim): Promise<boolean> {
    const [id, name] = [idOf(topic, group), encodeName(group ?? topic)];
    if (!this.#confirmed.has(id)) this.#decided.set(id, (await claim(name)) === name);
    this.#confirmed.add(id);
    return this.#decided.get(id) === true;
  }

  /** The server may have lost its data, and another name may own a key now. So `claim` asks again. */
  doubt(): void {
    this.#confirmed.clear();
  }

  /** Whether `claim` has found that another name owns the key. */
  isTaken(topic: string, group?: string): boolean {
    return this.#decided.size > 0 && this.#decided.get(idOf(topic, group)) === false;
  }
}

function idOf(topic: string, group: string | undefined): string {
  return JSON.stringify([topic, group]);
}
