import { systemClock, untilAborted } from '@muster/base';

/** Milliseconds between two checks of the log while a stream is open. */
const pollMs = 1_000;

/**
 * Checks that an activation of a built-in actor still owns its log. A replaced activation would answer without the
 * writes that its successor has acknowledged, and keep its callers waiting for ever.
 */
export class LogCheck {
  readonly #saved: () => Promise<void>;
  #writes = 0;
  #last: { readonly at: number; readonly done: Promise<void> } | undefined;

  /** `saved` asks the log. If another activation owns it, that rejects, and the node ends this one. */
  constructor(saved: () => Promise<void>) {
    this.#saved = saved;
  }

  wrote(): void {
    this.#writes += 1;
  }

  /**
   * Answers only if no later activation had begun when the message came. If the handler has written, no extra check is
   * needed: the node holds the answer back until the write succeeds.
   */
  async strict<T>(handle: () => T | Promise<T>, signal?: AbortSignal): Promise<T> {
    const writes = this.#writes;
    const began = systemClock.now();
    const answer = await handle();
    if (this.#writes === writes) await (signal ? untilAborted(this.#saved(), signal) : this.#saved());
    // The node holds later answers back too, so the write serves them as a check.
    else this.#last = { at: began, done: Promise.resolve() };
    return answer;
  }

  /** Answers only if this activation owned its log half a second ago. All such messages share one check. */
  async recent<T>(handle: () => T | Promise<T>): Promise<T> {
    const [answer] = await Promise.all([handle(), this.#sharedCheck()]);
    return answer;
  }

  /** Keeps checking while the stream is open. Otherwise it would never see what the next activation records. */
  async *polled(rows: AsyncIterable<unknown>): AsyncGenerator {
    let isOpen = true;
    const plan = (): unknown => isOpen && (timer = systemClock.after(pollMs, ask));
    const ask = (): void => void this.#sharedCheck().then(plan, () => undefined);
    let timer = systemClock.after(pollMs, ask);
    try {
      return yield* rows;
    } finally {
      isOpen = false;
      timer.cancel();
    }
  }

  #sharedCheck(): Promise<void> {
    const now = systemClock.now();
    if (this.#last === undefined || now - this.#last.at >= pollMs / 2) this.#last = { at: now, done: this.#saved() };
    return this.#last.done;
  }
}
