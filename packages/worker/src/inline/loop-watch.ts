import type { Clock, HoldFacts, Timer } from '@muster/rexi';
import type { Task } from '../contract/executor.ts';

/** A blocked event loop, and the jobs that may have caused it. */
export interface LoopBlock {
  readonly ms: number;
  /** One if the cause is known. Otherwise all running ones. */
  readonly tasks: readonly Task[];
}

export interface LoopWatchOptions {
  readonly clock: Clock;
  readonly held: (hold: LoopBlock) => void;
  /** The tasks that have begun and not ended. */
  readonly running: () => readonly Task[];
}

/** Interval between two checks in ms. */
const intervalMs = 20;

/** Shorter blocks in ms are not reported, because they also happen on a busy machine. */
export const minBlockMs = 100;

/**
 * Measures how long the event loop is blocked while jobs run in it, and which job caused that. The cause is known until
 * a job waits for the first time. After that, all running jobs are suspects. Without jobs, it does nothing.
 */
export class LoopWatch {
  readonly #options: LoopWatchOptions;
  /** When the next check is due. */
  #due = Infinity;
  /** Tasks that have ended since then. */
  readonly #endedLate: Task[] = [];
  /** Blocks before this time were already reported. */
  #reportedUntil = -Infinity;
  #timer: Timer | undefined;
  /** Since the start of the node. */
  facts: HoldFacts = { times: 0, longest: 0 };

  constructor(options: LoopWatchOptions) {
    this.#options = options;
  }

  /** A task has begun. */
  began(): void {
    if (this.#timer === undefined) this.#wait();
  }

  /** The task's code ran without a pause between these times. */
  ran(id: number, from: number, to: number): void {
    if (to - from < minBlockMs) return;
    const task = this.#options.running().find((one) => one.id === id);
    if (task === undefined) return;
    this.#reportedUntil = to;
    this.#held({ ms: to - from, tasks: [task] });
  }

  ended(task: Task, now: number = this.#options.clock.now()): void {
    if (now >= this.#due) this.#endedLate.push(task);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #held(hold: LoopBlock): void {
    const { times, longest } = this.facts;
    this.facts = { times: times + 1, longest: Math.max(longest, Math.round(hold.ms)) };
    this.#options.held(hold);
  }

  #wait(): void {
    const { clock } = this.#options;
    this.#due = clock.now() + intervalMs;
    this.#timer = clock.after(intervalMs, () => this.#poll());
  }

  #poll(): void {
    const late = this.#options.clock.now() - this.#due;
    const running = this.#options.running();
    const suspects = [...this.#endedLate.splice(0), ...running].sort((one, other) => one.id - other.id);
    if (late >= minBlockMs && this.#reportedUntil < this.#due && suspects.length > 0)
      this.#held({ ms: late, tasks: suspects });
    this.#timer = undefined;
    if (running.length > 0) this.#wait();
  }
}
