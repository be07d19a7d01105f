import type { Clock } from '@muster/rexi';

/** Code that runs without pauses must yield after this time in ms, so that aborts and credit are read. */
const maxTickMs = 2;

/**
 * After this many steps in one tick, the clock is read only at every fourth step: it would take a fifteenth of each.
 */
const quickSteps = 32;
const stepsPerReading = 4;

/**
 * Schedules the work at the end of a tick of the event loop, for all tasks of an executor: first the streams flush their rows, then everything
 * is written to the socket at once, then paused tasks continue in the next tick.
 */
export class TickScheduler {
  /** Number of ticks that have ended. */
  count = 0;
  readonly #clock: Clock;
  #began = 0;
  #steps = 0;
  #isScheduled = false;
  /** Whether its end is being handled. */
  #ending = false;
  #ends: (() => void)[] = [];
  #flush: (() => void) | undefined;
  #afterOutput: (() => void) | undefined;
  #nexts: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether the end of this tick is still scheduled, which keeps the event loop busy. */
  get isScheduled(): boolean {
    return this.#isScheduled && !this.#ending;
  }

  /** Counts a step, such as a row. Returns whether this tick has lasted long enough. After many quick steps, that may be three steps late. */
  isOverAfterStep(): boolean {
    this.#schedule();
    this.#steps += 1;
    if (this.#steps > quickSteps && this.#steps % stepsPerReading !== 0) return false;
    return this.#clock.now() - this.#began > maxTickMs;
  }

  /** Calls `run` once at the end of this tick, before the output is written. */
  atEnd(run: () => void): void {
    this.#ends.push(run);
    this.#schedule();
  }

  /** Calls `run` once as the last step of this tick, to write the output. */
  readonly flush = (run: () => void): void => {
    this.#flush = run;
    this.#schedule();
  };

  /** Calls `run` once after the output of this tick. The event loop polls its sockets before anything that `run` schedules. */
  afterOutput(run: () => void): void {
    this.#afterOutput = run;
    this.#schedule();
  }

  /** Calls `run` once in the next tick. */
  next(run: () => void): void {
    this.#nexts.push(run);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#began = this.#clock.now();
    this.#steps = 0;
    this.#clock.soon(() => this.#end());
  }

  #end(): void {
    this.#ending = true;
    const [ends, nexts] = [this.#ends, this.#nexts];
    this.#ends = [];
    this.#nexts = [];
    for (const run of ends) run();
    const flush = this.#flush;
    this.#flush = undefined;
    flush?.();
    this.#isScheduled = false;
    this.#ending = false;
    this.count += 1;
    const after = this.#afterOutput;
    this.#afterOutput = undefined;
    after?.();
    for (const run of nexts) run();
    // These callbacks may have added others.
    if (this.#ends.length + this.#nexts.length > 0) this.#schedule();
  }
}
