import type { Clock, ClusterError } from '@muster/base';

/** A control request to a node. Exactly one of `answered` and `over` is called, once, unless the request was given up. */
export interface ControlRequest<Answer> {
  /** Sends the request with this id. */
  ask(id: number): void;
  answered(answer: Answer): void;
  /** The session has ended before the answer. */
  over(error: ClusterError): void;
}

/** How a request is sent, and how long it may take, including the time in the queue. */
export interface ControlRequestOptions {
  readonly clock: Clock;
  readonly timeout: number;
  /** Sends the request with this id. */
  readonly send: (id: number) => void;
  readonly late: () => ClusterError;
}

/**
 * Limits the open control requests of a session, because a node closes a session with too many. The others wait in a queue. A
 * request that was given up stays open until the node has answered it.
 *
 * Not on p-queue, which cannot fail all waiting requests when their session ends. Speed is no reason: p-queue would add
 * about 5 µs to a round trip, and that of a call takes about 300 µs (`npm run bench -- call --only call/shared`).
 */
export class ControlRequestLimiter<Answer> {
  readonly #max: number;
  readonly #waiting: Set<ControlRequest<Answer>> = new Set();
  /** Open requests by id. Undefined: given up. */
  readonly #open: Map<number, ControlRequest<Answer> | undefined> = new Map();
  #last = 0;

  constructor(max: number) {
    this.#max = max;
  }

  ask(request: ControlRequest<Answer>): void {
    this.#waiting.add(request);
    this.#next();
  }

  /**
   * Asks and waits for the answer. @throws the error of `late` after `timeout` ms, or the error that ended the session.
   */
  answerTo({ clock, timeout, send, late }: ControlRequestOptions): Promise<Answer> {
    return new Promise<Answer>((resolve, reject) => {
      const request: ControlRequest<Answer> = {
        ask: send,
        answered(answer) {
          timer.cancel();
          resolve(answer);
        },
        over(error) {
          timer.cancel();
          reject(error);
        },
      };
      const timer = clock.after(timeout, () => {
        this.giveUp(request);
        reject(late());
      });
      this.ask(request);
    });
  }

  /** The caller no longer waits for the answer. */
  giveUp(request: ControlRequest<Answer>): void {
    if (this.#waiting.delete(request)) return;
    for (const [id, open] of this.#open) if (open === request) this.#open.set(id, undefined);
  }

  answered(id: number, answer: Answer): void {
    const request = this.#open.get(id);
    if (!this.#open.delete(id)) return;
    request?.answered(answer);
    this.#next();
  }

  /** The session has ended: all requests fail. */
  over(error: ClusterError): void {
    const lost = [...this.#open.values(), ...this.#waiting];
    this.#open.clear();
    this.#waiting.clear();
    for (const request of lost) request?.over(error);
  }

  #next(): void {
    for (const request of this.#waiting) {
      if (this.#open.size >= this.#max) return;
      this.#waiting.delete(request);
      const id = this.#nextId();
      this.#open.set(id, request);
      request.ask(id);
    }
  }

  /** Ids run from 1 to 2^32 - 1 and then start again, skipping open ones. The id 0 requests no answer. */
  #nextId(): number {
    do this.#last = (this.#last % 0xffff_ffff) + 1;
    while (this.#open.has(this.#last));
    return this.#last;
  }
}
