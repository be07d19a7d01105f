/** Sends a transaction's queries and its commit to the document's owner in order, with a bounded number in flight. */

/** The maximum number of one transaction's questions in flight. The owner's mailbox also has to take the messages of its run. */
const maxInFlight = 64;

interface Pending {
  readonly leave: () => Promise<unknown>;
  readonly isAlone: () => boolean;
}

/** Sends the messages of a transaction in order, with a bounded number in flight. */
export class OrderedSender {
  /** The messages that wait: the newest in their order, and the older ones in reverse. */
  readonly #newer: Pending[] = [];
  #older: Pending[] = [];
  #underWay: number = 0;
  #isHeld: boolean = false;

  /** Sends at once if it may. `isAlone`: whether it waits for the answers to earlier messages, and later ones for its own. */
  take<T>(send: () => Promise<T>, isAlone: () => boolean): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#newer.push({ leave: () => send().then(resolve, reject), isAlone });
      this.#next();
    });
  }

  #next(): void {
    while (!this.#isHeld && this.#underWay < maxInFlight) {
      if (this.#older.length === 0) this.#older = this.#newer.splice(0).toReversed();
      const pending = this.#older.at(-1);
      if (pending === undefined) return;
      const isAlone = pending.isAlone();
      if (isAlone && this.#underWay > 0) return;
      this.#older.pop();
      this.#isHeld = isAlone;
      this.#underWay += 1;
      void pending.leave().then(() => {
        this.#isHeld = false;
        this.#underWay -= 1;
        return this.#next();
      });
    }
  }
}
