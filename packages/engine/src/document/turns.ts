/** The most questions of one transaction that are on their way. The owner's mailbox also has to take the messages of its run. */
const mostAtOnce = 64;

/** Lets the messages of a transaction leave in their order, a few at a time. */
export class Turns {
  /** Those that wait: the newest in their order, and the older ones in reverse. */
  readonly #newer: (() => void)[] = [];
  #older: (() => void)[] = [];
  #underWay: number = 0;
  #isHeld: boolean = false;

  /** Sends at once if it may. `holds`: whether later messages have to wait for its answer. */
  take<T>(send: () => Promise<T>, holds: () => boolean): Promise<T> {
    return new Promise((resolve) => {
      this.#newer.push(() => {
        const isHolding = holds();
        this.#isHeld = isHolding;
        this.#underWay += 1;
        resolve(
          send().finally(() => {
            if (isHolding) this.#isHeld = false;
            this.#underWay -= 1;
            this.#next();
          }),
        );
      });
      this.#next();
    });
  }

  #next(): void {
    while (!this.#isHeld && this.#underWay < mostAtOnce) {
      if (this.#older.length === 0) this.#older = this.#newer.splice(0).toReversed();
      const leave = this.#older.pop();
      if (leave === undefined) return;
      leave();
    }
  }
}
