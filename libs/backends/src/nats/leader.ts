/** Resends the requests to a JetStream stream that a cluster drops or refuses while it elects a new leader. */
import type { JetStreamManager, StreamInfo } from '@nats-io/jetstream';
import type { Timer } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import type { NatsConnection } from './connection.ts';
import { isAnswer, isUnheard } from './errors.ts';

/** Milliseconds between two questions for the leader. */
const askMs = 250;

/**
 * Tracks the server that leads a stream. Until a cluster has replaced a lost leader, it silently drops requests, or refuses them.
 */
export class Leader {
  readonly #nats: NatsConnection;
  readonly #stream: string;
  #question: { readonly at: number; readonly answer: Promise<StreamInfo> } | undefined;

  constructor(nats: NatsConnection, stream: string) {
    this.#nats = nats;
    this.#stream = stream;
  }

  /**
   * Calls `send` again when a leader has answered a later question, but not this request. So a slow connection gets no
   * second copy, and an election none before its end. The first answer counts, and any copy can still arrive after it.
   * `isLookup`: it is also an answer if a later question finds no stream.
   */
  resending<T>(send: (copy: number) => Promise<T>, signal?: AbortSignal, isLookup: boolean = false): Promise<T> {
    const { clock, timeout, isInCluster } = this.#nats;
    if (!isInCluster && !isLookup) return send(0);
    const until = clock.now() + timeout;
    let [copies, isOver] = [0, false];
    let timer: Timer | undefined;
    return new Promise<T>((resolve, reject) => {
      /** Why the newest copy has failed. */
      let refusal: unknown;
      /** The copy that a leader has passed over. */
      let overtaken = 0;
      const later = (ms: number, step: () => void): void => {
        timer?.cancel();
        if (!isOver) timer = clock.after(ms, step);
      };
      const failed = (error: unknown): void => {
        if (isUnheard(error) || isAnswer(error, 'noLeader')) refusal = error;
        else reject(error);
      };
      const attempt = (): void => {
        if (signal?.aborted) return ask();
        refusal = undefined;
        send(copies).then(resolve, failed);
        copies += 1;
        later(2 * askMs, ask);
      };
      const ask = (): void => {
        if (refusal !== undefined && (signal?.aborted ?? clock.now() >= until)) return reject(refusal);
        const copy = copies;
        later(askMs, ask);
        this.#info().then(
          ({ cluster }) => {
            if ((isInCluster && !cluster?.leader) || copy !== copies || overtaken === copy) return;
            overtaken = copy;
            // A leader answers questions sooner than it stores.
            later(askMs * 2 ** (copy - 1), attempt);
          },
          (error: unknown) => {
            if (isLookup && isAnswer(error, 'noStream')) return reject(error);
            const isElection = isAnswer(error, 'noLeader') || (error as BackendError).code === 'timeout';
            if (refusal !== undefined && !isElection) reject(refusal);
          },
        );
      };
      attempt();
    }).finally(() => {
      isOver = true;
      timer?.cancel();
    });
  }

  /** Uses the API of JetStream, for what may happen twice. */
  ask<T>(question: (manager: JetStreamManager) => Promise<T>): Promise<T> {
    return this.resending(() => this.#nats.ask(question));
  }

  /**
   * Looks for a stream that may not exist, and then has no leader to wait for. A single server is asked again too: after its
   * start, nats-server 2.9 can drop its answers to the first requests of an account if they come at once.
   */
  find(): Promise<StreamInfo> {
    return this.resending(() => this.#nats.ask(({ streams }) => streams.info(this.#stream)), undefined, true);
  }

  /** For a request whose copies would refuse each other. It fails instead, so that its caller finds out what became of it. */
  once<T>(send: () => Promise<T>): Promise<T> {
    const dropped = (): Promise<T> =>
      Promise.reject(new BackendError('unreachable', `the leader of the stream ${this.#stream} has not answered`));
    return this.resending((copy) => (copy === 0 ? send() : dropped()));
  }

  /** For a late write: NATS tells that no stream has taken it only if nobody else subscribes to its subject. Rejects if the stream is missing. */
  readonly checkStream = (): Promise<unknown> =>
    this.#info().catch((error: unknown) => (isAnswer(error, 'noStream') ? Promise.reject(error) : undefined));

  /** All late requests share one question. */
  #info(): Promise<StreamInfo> {
    const at = this.#nats.clock.now();
    if (this.#question === undefined || at - this.#question.at >= askMs)
      this.#question = { at, answer: this.#nats.ask(({ streams }) => streams.info(this.#stream)) };
    return this.#question.answer;
  }
}
