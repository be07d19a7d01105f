// Bounds the number of a coordinator's running and waiting requests, by priority. `Admission` is pure.
import { ShortLivedMap } from '@muster/base';

/** How many requests a coordinator accepts. */
export interface AdmissionLimits {
  /** Requests that run at the same time. Default 16,384. */
  readonly running?: number;
  /** Requests that wait for a running one to end. Beyond that, requests fail with `overloaded`. Default 16,384. */
  readonly waiting?: number;
}

export const admissionDefaults: Required<AdmissionLimits> = { running: 16_384, waiting: 16_384 };

/** The decision about a request. */
export type AdmissionEffect<Request> =
  | { readonly do: 'run'; readonly request: Request }
  /** `retryAfter`: ms. */
  | { readonly do: 'refuse'; readonly request: Request; readonly retryAfter: number };

/** Weight of the latest request in the average duration. */
const weight = 0.1;

/** Bounds of `retryAfter`, in ms. */
const minRetryAfter = 100;
const maxRetryAfter = 30_000;

/**
 * Decides which requests run, which wait and which are refused. Higher priorities go first, then older requests. If the
 * queue is full, the newest request of the lowest priority is refused.
 *
 * Not on p-queue, which cannot refuse a request that already waits. It would also lower the rate of messages to plain
 * actors by 6 to 11 %: `npm run bench -- actors --only lmdb/100`.
 */
export class Admission<Request> {
  readonly #limits: Required<AdmissionLimits>;
  /** The start time of each running request. */
  readonly #running: ShortLivedMap<Request, number> = new ShortLivedMap();
  /** Waiting requests by priority, oldest first. */
  readonly #waiting: Map<number, Set<Request>> = new Map();
  #waitingCount = 0;
  /** The average duration of a request, in ms. Undefined: none has ended yet. */
  #duration: number | undefined;

  constructor(limits: Required<AdmissionLimits>) {
    this.#limits = limits;
  }

  get running(): number {
    return this.#running.size;
  }

  get waiting(): number {
    return this.#waitingCount;
  }

  /** Whether another request would run at once. */
  get hasRoom(): boolean {
    return this.#running.size < this.#limits.running;
  }

  /** Adds a request. It waits unless an effect says otherwise. */
  add(request: Request, priority: number, now: number): AdmissionEffect<Request>[] {
    if (this.hasRoom) return [this.#run(request, now)];
    const isFull = this.#waitingCount >= this.#limits.waiting;
    if (isFull && !(Math.min(...this.#waiting.keys()) < priority)) return [this.#refuse(request)];
    const refused = isFull ? [this.#refuse(this.#removeLast())] : [];
    const same = this.#waiting.get(priority);
    if (same === undefined) this.#waiting.set(priority, new Set([request]));
    else same.add(request);
    this.#waitingCount += 1;
    return refused;
  }

  /** The request has ended, or no longer wants to wait. */
  remove(request: Request, now: number): AdmissionEffect<Request>[] {
    const since = this.#running.get(request);
    if (since === undefined) {
      for (const [priority, requests] of this.#waiting) if (requests.has(request)) this.#forget(priority, request);
      return [];
    }
    this.#running.delete(request);
    this.#duration =
      this.#duration === undefined ? now - since : this.#duration + weight * (now - since - this.#duration);
    if (this.#waitingCount === 0) return [];
    const highest = Math.max(...this.#waiting.keys());
    const [next] = this.#waiting.get(highest) ?? [];
    if (next === undefined) return [];
    this.#forget(highest, next);
    return [this.#run(next, now)];
  }

  #run(request: Request, now: number): AdmissionEffect<Request> {
    this.#running.set(request, now);
    return { do: 'run', request };
  }

  /** Removes the newest request of the lowest priority. */
  #removeLast(): Request {
    const lowest = Math.min(...this.#waiting.keys());
    const request = [...(this.#waiting.get(lowest) ?? [])].at(-1) as Request;
    this.#forget(lowest, request);
    return request;
  }

  /** Refuses the request. `retryAfter` estimates when the waiting ones will have started. */
  #refuse(request: Request): AdmissionEffect<Request> {
    const wait = ((this.#duration ?? 0) * (this.#waitingCount + 1)) / this.#limits.running;
    return { do: 'refuse', request, retryAfter: Math.ceil(Math.min(maxRetryAfter, Math.max(minRetryAfter, wait))) };
  }

  #forget(priority: number, request: Request): void {
    const requests = this.#waiting.get(priority);
    if (requests?.delete(request) !== true) return;
    if (requests.size === 0) this.#waiting.delete(priority);
    this.#waitingCount -= 1;
  }
}
