import { BackendError } from '@muster/backends';
import { pause, type Clock } from '@muster/base';
import { waitFor } from '../single-flight.ts';

interface WriteOrderOptions {
  readonly clock: Clock;
  /** The minimum wait for a write that may still be in transit, in ms. */
  readonly timeout: number;
  /** Resolves when the server of this object has answered. */
  readonly reach: (id: string, signal: AbortSignal) => Promise<unknown>;
  /**
   * Returns how many connections were dropped for being silent. Absent: requests survive a silent connection, so a
   * failed request is no longer in transit.
   */
  readonly silences?: () => number;
}

type Kind = 'evict' | 'set';

interface Write {
  readonly kind: Kind;
  /** The signal of its call. Writes with the same signal are retries of each other. */
  readonly signal: AbortSignal;
  readonly sent: number;
  readonly silences: number | undefined;
  readonly answer: Promise<unknown>;
  /** The time by which it has reached the server, if it ever does. */
  due?: number;
}

/** The maximum ms between two TCP retransmissions. Until then, each pause is as long as all earlier ones together. */
const longestPause = 120_000;
/** Milliseconds for which a failed write is remembered. */
const rememberMs = 600_000;

/**
 * Keeps the order of the sets and evictions of each object. A connection that was silent can deliver a write long after its
 * caller has left, and so undo newer ones that took another connection. Newer writes therefore wait for its answer, or until the
 * network has had time to deliver it.
 */
export class WriteOrder {
  readonly #options: WriteOrderOptions;
  readonly #unanswered = new Map<string, Set<Write>>();
  /** By ID: resolves when the last delayed write was sent or given up. Later writes queue behind it. */
  readonly #held = new Map<string, Promise<unknown>>();

  constructor(options: WriteOrderOptions) {
    this.#options = options;
  }

  run(kind: Kind, id: string, signal: AbortSignal, send: () => Promise<unknown>): Promise<unknown> {
    const ahead = this.#held.get(id);
    if (!ahead && this.#earlier(kind, id, signal).length === 0) return this.#start(kind, id, signal, send);
    const takeTurn = async (): Promise<{ answer: Promise<unknown> }> => {
      await ahead;
      try {
        signal.throwIfAborted();
        await this.#waitForDelivery(this.#earlier(kind, id, signal), id, signal);
        return { answer: this.#start(kind, id, signal, send) };
      } finally {
        if (this.#held.get(id) === over) this.#held.delete(id);
      }
    };
    const turn = takeTurn();
    const over: Promise<unknown> = turn.catch(() => {});
    this.#held.set(id, over);
    return turn.then(({ answer }) => answer);
  }

  /** The writes that could undo this one. */
  #earlier(kind: Kind, id: string, signal: AbortSignal): Write[] {
    return [...(this.#unanswered.get(id) ?? [])].filter(
      (write) => write.signal !== signal && (kind === 'set' || write.kind === 'set'),
    );
  }

  #start(kind: Kind, id: string, signal: AbortSignal, send: () => Promise<unknown>): Promise<unknown> {
    const { clock, silences } = this.#options;
    const write: Write = { kind, signal, sent: clock.now(), silences: silences?.(), answer: send() };
    this.#unanswered.set(id, (this.#unanswered.get(id) ?? new Set<Write>()).add(write));
    const forget = (): void => this.#forget(id, write);
    write.answer.then(forget, (error: unknown) => {
      const isLate = error instanceof BackendError && error.code === 'timeout';
      if (silences && (isLate || silences() !== write.silences)) clock.after(rememberMs, forget);
      else forget();
    });
    return write.answer;
  }

  async #waitForDelivery(earlier: readonly Write[], id: string, signal: AbortSignal): Promise<void> {
    const { clock, timeout, reach, silences } = this.#options;
    if (earlier.length === 0) return;
    // Abortable, because this probe can hang on a silent connection while other writes wait behind this one.
    await waitFor(reach(id, signal), { signal }, { clock, about: {} });
    const now = clock.now();
    for (const write of earlier) {
      const due = (write.due ??= now + Math.max(timeout, Math.min(now - write.sent, longestPause)));
      const over = new AbortController();
      const end = (): void => over.abort();
      // Stop waiting on an answer, or on a failure without a reconnect: one connection keeps the order.
      write.answer.then(end, () => write.silences === silences?.() && end());
      await pause(Math.max(0, due - clock.now()), { clock, signal: AbortSignal.any([signal, over.signal]) });
      signal.throwIfAborted();
      this.#forget(id, write);
    }
  }

  #forget(id: string, write: Write): void {
    const writes = this.#unanswered.get(id);
    if (writes?.delete(write) && writes.size === 0) this.#unanswered.delete(id);
  }
}
