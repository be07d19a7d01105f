/** The most questions of one transaction that are on their way. The owner's mailbox also has to take the messages of its run. */
const mostAtOnce = 64;

interface Turn {
  readonly leave: () => Promise<unknown>;
  readonly isAlone: () => boolean;
}

/** Lets the messages of a transaction leave in their order, a few at a time. */
export class Turns {
  /** Those that wait: the newest in their order, and the older ones in reverse. */
  readonly #newer: Turn[] = [];
  #older: Turn[] = [];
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
    while (!this.#isHeld && this.#underWay < mostAtOnce) {
      if (this.#older.length === 0) this.#older = this.#newer.splice(0).toReversed();
      const turn = this.#older.at(-1);
      if (turn === undefined) return;
      const isAlone = turn.isAlone();
      if (isAlone && this.#underWay > 0) return;
      this.#older.pop();
      this.#isHeld = isAlone;
      this.#underWay += 1;
      void turn.leave().then(() => {
        this.#isHeld = false;
        this.#underWay -= 1;
        return this.#next();
      });
    }
  }
}
