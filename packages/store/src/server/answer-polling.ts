import type { Clock } from '@muster/rexi';

/** Maximum time to poll for an answer, in ms. */
const maxPollMs = 0.2;
/** Maximum number of consecutive calls without polling after an unsuccessful attempt. */
const maxSkipped = 255;

/**
 * Keeps the event loop spinning briefly after a call, so that the answer is read without the process going to sleep: on
 * many machines waking up takes longer than the rest of a call. If no answer comes in time, the next 1, 3, 7, … calls
 * do not spin, so that this does not slow down a busy process, or the other side on the same processor.
 *
 * Without it, a small get takes about 50 % longer on an idle machine: `npm run bench -- store --only server/get`.
 */
export class AnswerPolling {
  readonly #clock: Clock;
  #isOn = false;
  /** Whether there was a call since the last attempt. */
  #isAsked = false;
  #isAnswered = false;
  #until = 0;
  #skipped = 0;
  #toSkip = 0;

  /** @param clock its `soon` must be another turn of the event loop */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  asked(): void {
    this.#isAsked = true;
    if (this.#isOn) return;
    if (this.#toSkip > 0) {
      this.#toSkip -= 1;
      return;
    }
    this.#isOn = true;
    this.#clock.soon(this.#poll);
  }

  /** An answer that arrives during sleep says nothing about polling. */
  answered(): void {
    if (this.#isOn) this.#isAnswered = true;
  }

  readonly #poll = (): void => {
    const now = this.#clock.now();
    if (this.#isAnswered) this.#skipped = 0;
    if (this.#isAsked) this.#until = now + maxPollMs;
    else if (this.#isAnswered) return this.#end(0);
    else if (now >= this.#until) return this.#end(Math.min(maxSkipped, 2 * this.#skipped + 1));
    this.#isAsked = this.#isAnswered = false;
    this.#clock.soon(this.#poll);
  };

  #end(skip: number): void {
    this.#isOn = this.#isAnswered = false;
    this.#skipped = this.#toSkip = skip;
  }
}
