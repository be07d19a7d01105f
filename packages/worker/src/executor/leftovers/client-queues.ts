import type { Holder } from '../job-contexts.ts';

/** Data that arrives later than this after a job's query, in ms, is no answer, but a heartbeat or the like. */
const answerMs = 10_000;

/** A client with a queue sends the next query within this time after an answer, unless more answers come. In ms. */
const nextMs = 250;

/**
 * For this many ms after it opens, a connection may be logging in, with writes that do not directly follow an answer.
 */
const loginMs = 1_000;

interface Chain {
  /** The job that has written last. */
  readonly job: Holder;
  readonly opener: Holder | undefined;
  readonly loginEnd: number;
  writtenAt: number;
  /** Undefined: nothing has arrived since the last write. */
  answeredAt?: number | undefined;
}

/**
 * Attributes the queued queries of database clients to their jobs. A client such as pg queues the queries of jobs, and
 * sends each when it reads the answer to the one before. On a kept connection, these writes seem to be the client's
 * own. They count as a job's for as long as each follows the answer to the last.
 */
export class ClientQueues {
  readonly #chains: WeakMap<object, Chain> = new WeakMap();
  #last: Chain | undefined;

  /** A pool replaces a connection after an error, and goes on with its queue there. */
  opened(connection: object, opener: Holder | undefined, now: number): void {
    const last = this.#last;
    if (last !== undefined && last.opener === opener && now - last.writtenAt <= loginMs)
      this.#chains.set(connection, { job: last.job, opener, writtenAt: now, loginEnd: now + loginMs });
  }

  writtenByJob(connection: object, opener: Holder | undefined, job: Holder, now: number): void {
    this.#chains.set(connection, (this.#last = { job, opener, writtenAt: now, loginEnd: -Infinity }));
  }

  /** Records incoming data. Returns the job whose query it may answer. */
  received(connection: object, now: number): Holder | undefined {
    const chain = this.#chains.get(connection);
    if (chain === undefined) return undefined;
    const { job, writtenAt, answeredAt } = chain;
    const isAnswer =
      answeredAt === undefined ? job.hasFailed === true || now - writtenAt <= answerMs : now - answeredAt <= nextMs;
    chain.answeredAt = now;
    if (!isAnswer) this.#chains.delete(connection);
    return isAnswer ? job : undefined;
  }

  /**
   * Records a write by the client itself. Returns the job whose query it may be. `followsData`: data has arrived in
   * this tick.
   */
  writtenByClient(connection: object, followsData: boolean, now: number): Holder | undefined {
    const chain = this.#chains.get(connection);
    if (chain === undefined) return undefined;
    if (!followsData && now >= chain.loginEnd) return void this.#chains.delete(connection);
    [chain.writtenAt, chain.answeredAt] = [now, undefined];
    this.#last = chain;
    return chain.job;
  }
}
