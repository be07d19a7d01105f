import type { ClusterError } from '@muster/base';
import { lacksConnection } from './exit-error.ts';
import type { Part, PartAttempt } from './part.ts';

export interface StreamSchedulerOptions {
  readonly parts: readonly Part[];
  readonly isMerged: boolean;
  /** Whether a part that has started may still wait for what others hold, such as a connection to a database. */
  readonly mayStarve: boolean;
  /** The most rows that the request can need of one part. */
  readonly needed: number;
  /** Whether a part may be stopped, and continued after its last row. */
  readonly mayInterrupt: boolean;
  /** Ends the job, and keeps the rows that have arrived. */
  readonly stop: (attempt: PartAttempt) => void;
}

/**
 * Lets the streams of a request share a node that has too few executors for all of them. The node queues them while
 * the running ones are read, and refuses them otherwise. A merge reads nothing before every part has a row, so its
 * running parts must give up their executors.
 */
export class StreamScheduler {
  readonly #options: StreamSchedulerOptions;
  /** Whether a node has refused a part of the merge. From then on, no part waits for credit in an executor. */
  #isCrowded = false;
  /** Attempts that were waiting when executors were freed. Their refusals may have been in transit already. */
  #excused: ReadonlySet<PartAttempt> | undefined;

  constructor(options: StreamSchedulerOptions) {
    this.#options = options;
  }

  /** Rows of the attempt have arrived. */
  arrived(attempt: PartAttempt): void {
    const { isMerged, needed, parts, mayStarve, stop } = this.#options;
    if (!isMerged || attempt.state !== 'started') return;
    if (attempt.received >= needed ? parts.some(mayStarve ? lacksRows : isWaiting) : this.#isCrowded && attempt.isAhead)
      stop(attempt);
  }

  /** Whether the attempt was refused for lack of an executor, and one will be free. Frees an executor if that is necessary. */
  mayWait(refused: PartAttempt, error: ClusterError): boolean {
    const { code, detail } = error;
    if (lacksConnection(error)) this.#freeConnections();
    if (code !== 'overloaded' || detail !== 'executors' || refused.part.attempt === refused) return false;
    if (this.#excused?.has(refused) === true) return true;
    const { isMerged, needed, mayInterrupt, parts, stop } = this.#options;
    const attempts = parts.flatMap((part) => part.attempts);
    const running = attempts.filter(({ state }) => state === 'started');
    if (!isMerged) return running.some(({ node }) => node === refused.node);
    // Stop attempts on other nodes too: another merge may wait for their executors while it holds the ones here.
    const stoppable = running.filter(({ received }) => received >= (mayInterrupt ? 1 : needed));
    if (stoppable.length === 0 && (this.#isCrowded || !mayInterrupt)) return false;
    this.#isCrowded = mayInterrupt;
    this.#excused = new Set(attempts.filter(({ state }) => state === 'cast'));
    for (const attempt of stoppable) stop(attempt);
    return true;
  }

  /**
   * Stops running parts to free database connections. Merges that kept theirs while waiting for more could deadlock.
   */
  #freeConnections(): void {
    const { isMerged, mayInterrupt, parts } = this.#options;
    this.#isCrowded ||= isMerged && mayInterrupt;
    for (const { attempt } of parts) if (attempt?.received) this.arrived(attempt);
  }
}

function isWaiting({ over, attempt }: Part): boolean {
  return !over && attempt === undefined;
}

function lacksRows({ over, attempt }: Part): boolean {
  return !over && !attempt?.received;
}
