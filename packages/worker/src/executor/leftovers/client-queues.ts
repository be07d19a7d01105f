import type { Holder } from '../job-contexts.ts';

/** A connection that waits longer for an answer is no longer working off the queries of a job that has returned. In ms. */
const gapMs = 1_000;

/** So long after its start, a connection may be logging in, which is no answer to anything. In ms. */
const loginMs = 1_000;

interface Chain {
  /** The job that has written last. */
  readonly job: Holder;
  readonly opener: Holder | undefined;
  /** The time of the last write. */
  at: number;
  readonly loginEnd: number;
}

/**
 * A client such as pg queues the queries of jobs, and sends each from the listener that reads the answer to the one before. On a kept
 * connection, these writes seem to be the client's own. They count as a job's for as long as each follows an answer.
 */
export class ClientQueues {
  readonly #chains: WeakMap<object, Chain> = new WeakMap();
  #last: Chain | undefined;

  has(connection: object): boolean {
    return this.#chains.has(connection);
  }

  /** A pool replaces a connection after an error, and goes on with its queue there. */
  opened(connection: object, opener: Holder | undefined, now: number): void {
    const last = this.#last;
    if (last !== undefined && last.opener === opener && now - last.at <= gapMs)
      this.#chains.set(connection, { ...last, at: now, loginEnd: now + loginMs });
  }

  writtenByJob(connection: object, opener: Holder | undefined, job: Holder, now: number): void {
    this.#chains.set(connection, (this.#last = { job, opener, at: now, loginEnd: -Infinity }));
  }

  /** Returns the job whose query it may be. */
  writtenByClient(connection: object, followsAnswer: boolean, now: number): Holder | undefined {
    const chain = this.#chains.get(connection);
    if (chain === undefined) return undefined;
    const goesOn = followsAnswer ? chain.job.hasFailed === true || now - chain.at <= gapMs : now < chain.loginEnd;
    if (!goesOn) return void this.#chains.delete(connection);
    chain.at = now;
    this.#last = chain;
    return chain.job;
  }
}
