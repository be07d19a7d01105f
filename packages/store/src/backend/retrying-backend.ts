import { reasonOf } from '@muster/backends';
import { backoffDelay, type Clock, type Entropy, type Timer } from '@muster/base';
import { StoreError } from '../errors.ts';
import { waitFor } from '../single-flight.ts';
import type { MaybePromise, Backend } from './backend.ts';
import { retryCall } from './retry.ts';

/** The functions that read and change objects. */
export type BackendCalls = Pick<Backend, 'read' | 'remove' | 'size' | 'write'>;

interface RetryingBackendOptions {
  readonly backend: Backend;
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Timeout in ms after which a silent connection is replaced, and for opening the next one. */
  readonly timeout: number | undefined;
}

type Work<T> = () => MaybePromise<T>;

/** Delays before opening another connection. */
const reconnecting = { first: 50, max: 2_000 };

/** Measures how long a server has not answered open requests. */
class StallTimer {
  readonly #clock: Clock;
  #unanswered = 0;
  #since = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** In ms. 0: there is no open request. */
  get length(): number {
    return this.#unanswered === 0 ? 0 : this.#clock.now() - this.#since;
  }

  asked(): void {
    if (this.#unanswered === 0) this.#since = this.#clock.now();
    this.#unanswered += 1;
  }

  answered(): void {
    this.#unanswered -= 1;
    this.#since = this.#clock.now();
  }
}

/**
 * Wraps the calls of a backend with recovery, as far as the backend supports it: retries temporary errors, calls
 * `prepare` if a write finds the storage not set up, and replaces silent connections.
 */
export class RetryingBackend implements BackendCalls {
  readonly #options: RetryingBackendOptions;
  #stallTimer: StallTimer | undefined;
  /**
   * Whether the last call has failed after all retries. Then calls are tried only once, so that callers get the error
   * at once, until one succeeds.
   */
  #isDown = false;
  /** The last temporary error, until a call succeeds. */
  #lastTemporaryError: unknown;
  /** The error for calls while a silent connection is being replaced. */
  #reconnectError: StoreError | undefined;
  #preparing: Promise<unknown> | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: RetryingBackendOptions) {
    this.#options = options;
    this.#stallTimer = options.backend.reconnect && new StallTimer(options.clock);
  }

  read(id: string, signal: AbortSignal): MaybePromise<Uint8Array | undefined> {
    return this.#call(signal, () => this.#options.backend.read(id, signal));
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew?: boolean): MaybePromise<unknown> {
    return this.#call(signal, () => this.#options.backend.write(id, bytes, signal, isNew), true);
  }

  size(id: string, signal: AbortSignal): MaybePromise<number | undefined> {
    return this.#call(signal, () => this.#options.backend.size(id, signal));
  }

  remove(id: string, signal: AbortSignal): MaybePromise<unknown> {
    return this.#call(signal, () => this.#options.backend.remove(id, signal));
  }

  /**
   * Called when a call times out. If the server was silent for too long, later calls get a new connection. Returns the
   * error that caused retries, if any.
   */
  timedOut(): unknown {
    const { timeout = Infinity } = this.#options;
    const silent = Math.ceil(this.#stallTimer?.length ?? 0);
    if (this.#reconnectError === undefined && silent >= timeout) {
      this.#reconnectError = new StoreError('lost', { detail: `nothing was heard for ${silent} ms` });
      void this.#reconnect(0);
    }
    return this.#lastTemporaryError;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #call<T>(signal: AbortSignal, work: Work<T>, isWrite = false): MaybePromise<T> {
    if (this.#reconnectError) throw this.#reconnectError;
    const answer = work();
    if (!(answer instanceof Promise)) return answer;
    const silence = this.#stallTimer;
    silence?.asked();
    return answer.then(
      (value) => {
        silence?.answered();
        this.#worked();
        return value;
      },
      (error: unknown) => {
        if (this.#options.backend.codeOf?.(error) !== 'timeout') silence?.answered();
        return this.#retry(error, signal, work, isWrite);
      },
    );
  }

  async #retry<T>(error: unknown, signal: AbortSignal, work: Work<T>, isWrite: boolean): Promise<T> {
    const { backend, clock, entropy } = this.#options;
    const isTemporary = (error: unknown): boolean => {
      const is = backend.isTemporary?.(error) ?? false;
      if (is) this.#lastTemporaryError = error;
      return is && !this.#isDown;
    };
    const attempt = (count: number): Promise<T> => {
      const answer = count === 0 ? Promise.reject(error) : work();
      return isWrite ? this.#prepared(answer, work) : Promise.resolve(answer);
    };
    try {
      const value = await retryCall(attempt, { clock, entropy, signal }, isTemporary);
      this.#worked();
      return value;
    } catch (last) {
      if (!signal.aborted && isTemporary(last)) this.#isDown = true;
      throw last;
    }
  }

  #worked(): void {
    this.#isDown = false;
    this.#lastTemporaryError = undefined;
  }

  /** Repeats a write after creating what was missing. Simultaneous failures share this preparation. */
  async #prepared<T>(answer: MaybePromise<T>, write: Work<T>): Promise<T> {
    const { backend } = this.#options;
    try {
      return await answer;
    } catch (error) {
      if (!backend.isUnprepared?.(error)) throw error;
      const over = (): void => void (this.#preparing = undefined);
      this.#preparing ??= Promise.resolve(backend.prepare?.()).finally(over);
      await this.#preparing;
      return write();
    }
  }

  async #reconnect(attempt: number): Promise<void> {
    const { backend, clock, timeout } = this.#options;
    try {
      await waitFor(Promise.resolve(backend.reconnect?.()), { timeout }, { clock, about: {} });
      // Unanswered requests on the old connection do not count for the new one.
      this.#stallTimer = new StallTimer(clock);
      this.#reconnectError = undefined;
    } catch (cause) {
      if (this.#isClosed) return;
      const detail = `it has fallen silent, and connecting again fails: ${reasonOf(cause)}`;
      this.#reconnectError = new StoreError('lost', { detail, cause });
      this.#timer = clock.after(backoffDelay(reconnecting, attempt), () => void this.#reconnect(attempt + 1));
    }
  }
}
