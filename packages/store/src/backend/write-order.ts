import { BackendError } from '@muster/backends';
import { pause, type Clock } from '@muster/base';
import { waitFor } from '../single-flight.ts';

interface WriteOrderOptions {
  readonly clock: Clock;
  /** The least wait for a write that may be on its way, in ms. */
  readonly timeout: number;
  /** Resolves when the server of this object has answered. */
  readonly reach: (id: string, signal: AbortSignal) => Promise<unknown>;
  /**
   * How many connections were given up because they were silent. Absent: requests outlast the silence of their connection, so one
   * that has failed is not on its way.
   */
  readonly silences?: () => number;
}

type Kind = 'evict' | 'set';

interface Write {
  readonly kind: Kind;
  /** That of its call, whose attempts all do the same. */
  readonly signal: AbortSignal;
  readonly sent: number;
  readonly silences: number | undefined;
  readonly answer: Promise<unknown>;
  /** When it has arrived if it ever does. */
  due?: number;
}

/** The maximum ms between two TCP retransmissions. Until then, each pause is as long as all earlier ones together. */
const longestPause = 120_000;
/** Milliseconds for which a failed write is remembered. */
const memory = 600_000;

/**
 * Keeps the order of the sets and evictions of each object. A connection that was silent can deliver a write long after its
 * caller has left, and so undo newer ones that took another connection. Newer writes therefore wait for its answer, or until the
 * network has had time to deliver it.
 */
export class WriteOrder {
  readonly #options: WriteOrderOptions;
  readonly #unanswered = new Map<string, Set<Write>>();
  /** Resolves when the last write that is held back was sent or given up. Later ones line up behind it. */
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
        await this.#outwait(this.#earlier(kind, id, signal), id, signal);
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
      if (silences && (isLate || silences() !== write.silences)) clock.after(memory, forget);
      else forget();
    });
    return write.answer;
  }

  async #outwait(earlier: readonly Write[], id: string, signal: AbortSignal): Promise<void> {
    const { clock, timeout, reach, silences } = this.#options;
    if (earlier.length === 0) return;
    // The question can stay on a silent connection, and others wait behind this write.
    await waitFor(reach(id, signal), { signal }, { clock, about: {} });
    const now = clock.now();
    for (const write of earlier) {
      const due = (write.due ??= now + Math.max(timeout, Math.min(now - write.sent, longestPause)));
      const over = new AbortController();
      const end = (): void => over.abort();
      // On one connection, nothing overtakes.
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
