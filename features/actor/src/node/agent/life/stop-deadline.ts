// Ends the running messages of an actor that delay its stop for too long, as in a move, a reload or a drain.

import type { Timer } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { JobView } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';

export interface StopDeadlineOptions extends Pick<ActorsOptions, 'clock' | 'fail'> {
  readonly name: string;
  /** The messages that have started. */
  readonly running: () => readonly JobView[];
  /** The actor no longer waits for this message. */
  readonly dismiss: (job: JobView) => void;
  /** Starts the concurrent calls that wait for the next activation. */
  readonly admit: () => void;
}

/** How long a concurrent stream may go on while others wait for the end of its actor, in ms. */
const streamMs = 1_000;
/** How long other messages may go on before they count as stuck, in ms. */
const stuckMs = 30_000;
/** How long a handler may ignore the command to end, in ms. */
const killMs = 500;

/** Ends the running messages that delay an actor's stop for too long. */
export class StopDeadline {
  readonly #options: StopDeadlineOptions;
  readonly #timers: Set<Timer> = new Set();
  #isAwaited = false;
  #isEvicted = false;

  constructor(options: StopDeadlineOptions) {
    this.#options = options;
  }

  /**
   * Called when a message waits for the next activation, or the node ends soon. `keeps`: that activation has the state,
   * so streams can resume there.
   */
  awaited(keeps: boolean): void {
    if (this.#isAwaited) return;
    this.#isAwaited = true;
    const { name, running } = this.#options;
    const text = `The stream was ended, because the actor ${name} moves or restarts. Open it again.`;
    if (keeps) this.#after(streamMs, () => this.#endSoon(running().filter(mayBeEndless), text));
    this.#watch();
  }

  /** Its node ends in `ms`, and the last snapshot may need `stopMs` of that. Messages keep at least half. */
  drain(ms: number, stopMs: number): void {
    const { name, running } = this.#options;
    const text = `The message was ended, because the actor ${name} must take its last snapshot before the drain is over.`;
    this.#after(Math.max(ms / 2, ms - stopMs), () => this.#endSoon(running(), text));
  }

  /** The drain is over. The actor may still take its last snapshot, before its process is killed for these messages. */
  endConcurrent(): void {
    const { running, dismiss } = this.#options;
    const jobs = running().filter(isConcurrent);
    this.#end(jobs, 'The time for draining the node is over.');
    jobs.forEach(dismiss);
  }

  /** Ends all messages, so that the log can leave a draining node. `kill` ends the actor's process. */
  endAll(kill: (why: string) => void): void {
    const { name, running } = this.#options;
    if (this.#isEvicted) return;
    this.#isEvicted = true;
    const text = `The message was ended, because the actor ${name} must leave its node before the drain is over. Its events may have been stored.`;
    this.#after(killMs, () => running().length > 0 && kill('its log must leave the node'));
    this.#end(running(), text);
  }

  /** The activation has ended. */
  over(): void {
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.#isAwaited = this.#isEvicted = false;
  }

  /**
   * Breaks deadlocks. A running message may wait for a message that waits for the next activation, as a long poll does
   * for a write. So if it still runs after `stuckMs`, it ends if it is concurrent. Otherwise concurrent calls start
   * beside it, as they would if the actor stayed.
   */
  #watch(): void {
    const { name, running, admit } = this.#options;
    const before = new Set(running());
    this.#after(stuckMs, () => {
      const stuck = running().filter((job) => before.has(job));
      if (running().every(isConcurrent))
        this.#endSoon(stuck, `The message was ended, because the actor ${name} moves or restarts. Send it again.`);
      else admit();
      this.#watch();
    });
  }

  /**
   * Fails these messages, and after `killMs` stops waiting for the concurrent ones. Killing their process would lose
   * the last snapshot, so they end with the actor.
   */
  #endSoon(jobs: readonly JobView[], text: string): void {
    this.#after(killMs, () => jobs.filter(isConcurrent).forEach(this.#options.dismiss));
    this.#end(jobs, text);
  }

  #after(ms: number, run: () => void): void {
    const timer = this.#options.clock.after(ms, () => (this.#timers.delete(timer), run()));
    this.#timers.add(timer);
  }

  /**
   * Fails the messages with the detail `drain`, which no coordinator retries. Skips those that have returned and only
   * wait for the log.
   */
  #end(jobs: readonly JobView[], text: string): void {
    const error = new ClusterError('maintenance', text, { detail: 'drain' });
    for (const job of jobs) if (!job.hasReturned) this.#options.fail(job, error);
  }
}

/** Whether a message is a concurrent stream. Any other stream occupies its actor, so it is written to end. */
export function mayBeEndless(job: JobView): boolean {
  return job.entry.stream && isConcurrent(job);
}

function isConcurrent({ entry }: JobView): boolean {
  return entry.actor?.concurrent === true;
}
