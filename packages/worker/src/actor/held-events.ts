import type { ExecutorEvents, Failure, Fault, Totals } from '../executor/executor.ts';
import type { Notice } from '../wire/notice.ts';
import type { Journal } from './journal.ts';

export interface HeldEventsOptions {
  /** The receiver of the message's events. */
  readonly events: ExecutorEvents;
  readonly journal: Journal;
  /** Its handler has failed. */
  readonly failed: (failure: Failure) => void;
  /** Its handler has ended, so the next message can start, even if this answer is still delayed. */
  readonly handlerEnded: () => void;
}

/**
 * The events of one message to a durable actor. All output is delayed until everything that the actor recorded before
 * is durable. This includes messages that only read, because their result may contain changes of others.
 */
export class HeldEvents implements ExecutorEvents {
  readonly #options: HeldEventsOptions;
  /** Whether its remaining events are dropped. */
  #isGone = false;
  /** Whether any of its recorded events is durable. */
  hasSaved = false;

  constructor(options: HeldEventsOptions) {
    this.#options = options;
  }

  taken(task: number): void {
    this.#options.events.taken(task);
  }

  rows(task: number, count: number, batch: Uint8Array): void {
    const kept = this.#options.journal.isSaved ? batch : Buffer.from(batch);
    this.#hold((events) => events.rows(task, count, kept));
  }

  parked(task: number, seen: Totals): void {
    this.#hold((events) => events.parked(task, seen));
  }

  rowKeys(task: number, keys: readonly string[]): void {
    this.#hold((events) => events.rowKeys(task, keys));
  }

  notice(task: number, notice: Notice): void {
    this.#hold((events) => events.notice(task, notice));
  }

  reply(task: number, value: Uint8Array, keys: readonly string[]): void {
    this.#hold((events) => events.reply(task, value, keys));
    this.#handlerEnded();
  }

  last(task: number, value: Uint8Array, keys: readonly string[]): void {
    this.#hold((events) => events.last(task, value, keys));
    this.#handlerEnded();
  }

  failed(task: number, failure: Failure): void {
    // This comes first, because no message may start in a crashed actor.
    this.#options.failed(failure);
    this.#hold((events) => events.failed(task, failure));
    this.#handlerEnded();
  }

  stopped(task: number): void {
    this.#isGone = true;
    this.#options.events.stopped(task);
  }

  aborting(task: number): void {
    this.#options.events.aborting?.(task);
  }

  printed(task: number, lines: number): void {
    this.#options.events.printed(task, lines);
  }

  request(task: number, request: number, operation: string, payload: Uint8Array): void {
    const { journal, events } = this.#options;
    if (operation === 'record') journal.record(payload, () => (this.hasSaved = true));
    else events.request(task, request, operation, payload);
  }

  exited(cause: string, fault: Fault): void {
    this.#isGone = true;
    this.#options.events.exited(cause, fault);
  }

  /** If the log is slower than the callers, they wait in the mailbox. */
  #handlerEnded(): void {
    const { journal, handlerEnded } = this.#options;
    if (journal.isBehind) journal.whenSaved(handlerEnded);
    else handlerEnded();
  }

  #hold(say: (events: ExecutorEvents) => void): void {
    const { journal, events } = this.#options;
    if (journal.isSaved) return say(events);
    journal.whenSaved(() => {
      if (this.#isGone) return;
      try {
        say(events);
      } catch (error) {
        // The value was invalid. Without the delay, this would end the executor.
        const message = `The executor has sent invalid data: ${String(error)}`;
        events.failed(0, { code: 'protocol_error', detail: '', message, error: new Uint8Array(0) });
      }
    });
  }
}
