import type { Clock } from '../../seams.ts';

/** Without CAP_SYS_ADMIN, Linux refuses to change an autogroup for this many milliseconds after any has changed on the machine. */
const pauseMs = 100;

/**
 * Sets the niceness of sessions (Linux autogroups). If Linux rate-limits a change, it is queued and retried. Other errors are
 * ignored.
 */
export class Autogroups {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #write: (pid: number, niceness: number) => void;
  /** The niceness values that await a retry, by the PID of the session's leader. */
  readonly #refused: Map<number, number> = new Map();
  #isWaiting = false;

  constructor(clock: Pick<Clock, 'after'>, write: (pid: number, niceness: number) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  set(pid: number, niceness: number): void {
    this.#refused.delete(pid);
    try {
      this.#write(pid, niceness);
    } catch (error) {
      // Only a process that was killed gets 0, and it must not delay the change of a living one.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN' || niceness === 0) return;
      this.#refused.set(pid, niceness);
      if (!this.#isWaiting) this.#clock.after(pauseMs, () => this.#setRefused());
      this.#isWaiting = true;
    }
  }

  /** Retries all refused changes, so that a process that has ended is forgotten before its PID is reused. */
  #setRefused(): void {
    this.#isWaiting = false;
    for (const [pid, niceness] of Array.from(this.#refused)) this.set(pid, niceness);
  }
}
