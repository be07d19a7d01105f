/** Tracks the requests of a `NatsConnection` that wait for an answer, and times them out. */
import type { Msg } from '@nats-io/transport-node';
import { BackendError } from '../backend-error.ts';

export interface RequestTimeout {
  /** Lets the request wait longer than the connection's timeout, until this is aborted. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the answer is late. Rejects if none can come. */
  readonly check?: (() => Promise<unknown>) | undefined;
}

interface Request {
  readonly subject: string;
  readonly since: number;
  readonly timeLimit: RequestTimeout | undefined;
  readonly resolve: (answer: Msg) => void;
  readonly reject: (error: BackendError) => void;
}

/** Ticks after which an answer is late. */
const late = 2;

/**
 * Tracks the NATS requests that wait for an answer, and times them out. Their age is counted in periods of one timer: that needs
 * no timer for each, and a process that was busy for long reads its answers before it gives up on them.
 */
export class Requests {
  readonly #open = new Map<number, Request>();
  readonly #timeout: number;
  readonly #ticksOfTimeout: number;
  #last = 0;
  #now = 0;

  constructor(timeout: number, ticksOfTimeout: number) {
    this.#timeout = timeout;
    this.#ticksOfTimeout = ticksOfTimeout;
  }

  /** Returns the number of the request. */
  add(subject: string, resolve: Request['resolve'], reject: Request['reject'], timeLimit?: RequestTimeout): number {
    this.#last += 1;
    this.#open.set(this.#last, { subject, since: this.#now, timeLimit, resolve, reject });
    return this.#last;
  }

  /** Undefined: it has ended already. */
  take(id: number): Request | undefined {
    const request = this.#open.get(id);
    this.#open.delete(id);
    return request;
  }

  /** Fails all requests, or those to one subject. */
  fail(error: BackendError, subject?: string): void {
    for (const [id, request] of this.#open)
      if (subject === undefined || request.subject === subject) this.take(id)?.reject(error);
  }

  tick(): void {
    this.#now += 1;
    for (const [id, { since, timeLimit }] of this.#open) {
      const age = this.#now - since;
      if (age > this.#ticksOfTimeout && timeLimit?.signal?.aborted !== false)
        this.take(id)?.reject(new BackendError('timeout', `NATS has not answered within ${this.#timeout} ms`));
      else if (age === late)
        timeLimit?.check?.().catch((error: BackendError) => {
          // A server that does not answer at all may only be slow.
          if (error.code !== 'timeout') this.take(id)?.reject(error);
        });
    }
  }
}
