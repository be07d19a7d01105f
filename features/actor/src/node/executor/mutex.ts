/**
 * Lets the messages and timers of one actor run one after the other in its executor.
 *
 * Not on p-queue: the rate of messages to plain actors would fall by 12 %: `npm run bench -- actors --only lmdb/100`.
 * p-queue also cannot tell which task runs and which ones wait.
 */
export class Mutex {
  readonly #waiting: { readonly who: object; readonly enter: () => void }[] = [];
  #owner: object | undefined;

  get isLocked(): boolean {
    return this.#owner !== undefined;
  }

  get owner(): object | undefined {
    return this.#owner;
  }

  isWaiting(who: object): boolean {
    return this.#waiting.some((waiting) => waiting.who === who);
  }

  /** Calls `enter` when no other task is inside. The next one follows after `leave`. */
  enter(who: object, enter: () => void): void {
    if (this.#owner !== undefined) return void this.#waiting.push({ who, enter });
    this.#owner = who;
    enter();
  }

  /** The task has ended, or no longer waits. */
  leave(who: object): void {
    if (this.#owner !== who) {
      const at = this.#waiting.findIndex((waiting) => waiting.who === who);
      if (at >= 0) this.#waiting.splice(at, 1);
      return;
    }
    this.#owner = undefined;
    const next = this.#waiting.shift();
    if (next !== undefined) this.enter(next.who, next.enter);
  }
}
