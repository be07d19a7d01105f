import type { Timer } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { Job } from '../node/jobs/job.ts';
import type { ActorsOptions } from './actors-options.ts';

export interface OverstayOptions extends Pick<ActorsOptions, 'clock' | 'fail'> {
  readonly name: string;
  /** The messages that have started. */
  readonly running: () => readonly Job[];
  /** The actor no longer waits for this message. */
  readonly dismiss: (job: Job) => void;
}

/** How long a concurrent stream may go on while others wait for the end of its actor, in ms. */
const streamMs = 1_000;
/** How long a handler may ignore the order to end, in ms. */
const killMs = 500;

/** Ends the messages that keep an actor with a log or snapshots from ending. */
export class Overstay {
  readonly #options: OverstayOptions;
  #streams: Timer | undefined;
  #kill: Timer | undefined;

  constructor(options: OverstayOptions) {
    this.#options = options;
  }

  /** Somebody waits for the actor's next run, or its node ends soon. */
  endStreams(): void {
    const { clock, name, running, dismiss } = this.#options;
    const text = `The stream was ended, because the actor ${name} moves or restarts. Open it again.`;
    this.#streams ??= clock.after(streamMs, () => {
      const streams = running().filter(mayBeEndless);
      // To kill the process of one that goes on would cost the last snapshot. It ends with its actor.
      this.#streams = clock.after(killMs, () => streams.forEach(dismiss));
      this.#end(streams, text);
    });
  }

  /** The drain is over. The actor may still take its last snapshot, before its process is killed for these messages. */
  endConcurrent(): void {
    const { running, dismiss } = this.#options;
    const jobs = running().filter(({ entry }) => entry.actor?.concurrent === true);
    this.#end(jobs, 'The time for draining the node is over.');
    jobs.forEach(dismiss);
  }

  /** The log would stay on a node that ends. `kill` ends the actor's process. */
  endAll(kill: (why: string) => void): void {
    const { clock, name, running } = this.#options;
    if (this.#kill !== undefined) return;
    const text = `The message was ended, because the actor ${name} must leave its node before the drain is over. Its events may have been stored.`;
    this.#kill = clock.after(killMs, () => running().length > 0 && kill('its log must leave the node'));
    this.#end(running(), text);
  }

  /** The run has ended. */
  over(): void {
    this.#streams?.cancel();
    this.#kill?.cancel();
    this.#streams = this.#kill = undefined;
  }

  /** With the detail `drain`, no coordinator repeats them. One that has returned only waits for the log. */
  #end(jobs: readonly Job[], text: string): void {
    const error = new ClusterError('maintenance', text, { detail: 'drain' });
    for (const job of jobs) if (!job.hasReturned) this.#options.fail(job, error);
  }
}

/** A stream that is not concurrent occupies its actor, so it is written to end. */
export function mayBeEndless({ entry }: Job): boolean {
  return entry.stream && entry.actor?.concurrent === true;
}
