// Holds back the replies, rows and requests of one message to a durable actor until the actor's events are durable.
// Sits between the executor and the node's job.

import type { Executor, ExecutorEvents, Failure, Fault, Notice, Totals } from '@muster/worker/extension';
import { jobOver, packRefusal } from '@muster/worker/extension';
import { readChange } from '../reminders/pending-work.ts';
import type { Outgoing } from '../reminders/outbox.ts';
import type { Journal } from './journal.ts';

export interface OutputGateOptions {
  /** The receiver of the message's events. */
  readonly events: ExecutorEvents;
  readonly journal: Journal;
  readonly executor: Pick<Executor, 'answer'>;
  /** Absent: the message only records events. */
  readonly life?: MessageLife;
  /** Its handler has failed. */
  readonly failed: (failure: Failure) => void;
  /** Its handler has ended, so the next message can start, even if this answer is still delayed. */
  readonly handlerEnded: () => void;
  /** Whether another copy of the service may have taken the log. Then a message that only reads must ask the log too. Default: no. */
  readonly isContested?: boolean;
}

/** The effects of a message apart from the state: reminders, sent messages and deletion. */
export interface MessageLife {
  /** Writes events, like `Journal.record`, with the messages that were sent beside them. */
  record(events: Uint8Array, saved: () => void, sent?: readonly Outgoing[]): void;
  /** Returns the reason if the change is refused. Then the message has failed. */
  change(operation: 'remind' | 'delete', payload: Uint8Array): Error | void;
  /** The handler has returned a value. */
  returned(): void;
  /** The handler has returned, and its last events are still to come. No value follows if its caller has left. */
  handled(): void;
  /** It is over without a value. `why`: its error, if it has one. */
  ended(why?: string): void;
}

const empty = new Uint8Array(0);

/**
 * Delays all output and requests of one message to a durable actor, in order, until everything that the actor recorded
 * before is durable. This includes messages that only read, because their result may contain changes of others.
 */
export class OutputGate implements ExecutorEvents {
  readonly #options: OutputGateOptions;
  /** Whether its remaining events are dropped. */
  #isGone = false;
  /** Whether its answer is that of an earlier message with the same idempotency key. */
  #isRepetition = false;
  /** Sent messages, which are saved with the next events. */
  #sent: Outgoing[] | undefined;
  #hasAsked = false;
  /**
   * The number of its requests that wait for the log. The message must not be forgotten before them, since its handler
   * need not await them.
   */
  #heldRequests = 0;
  /** Whether any of its events is durable, or it has acted outside the actor. Then it must not be repeated. */
  hasEffects = false;

  constructor(options: OutputGateOptions) {
    this.#options = options;
  }

  get journal(): Journal {
    return this.#options.journal;
  }

  taken(task: number): void {
    this.#options.events.taken(task);
  }

  rows(task: number, count: number, batch: Uint8Array): void {
    this.#checkOwnership();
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
    this.#options.life?.returned();
    this.#hold((events) => events.reply(task, value, keys));
    this.#handlerEnded();
  }

  last(task: number, value: Uint8Array, keys: readonly string[]): void {
    this.#options.life?.returned();
    this.#hold((events) => events.last(task, value, keys));
    this.#handlerEnded();
  }

  failed(task: number, failure: Failure): void {
    this.#options.life?.ended(failure.message);
    // This comes first, because no message may start in a crashed actor.
    if (!this.#isRepetition) this.#options.failed(failure);
    this.#hold((events) => events.failed(task, failure));
    this.#handlerEnded();
  }

  stopped(task: number): void {
    const { events, journal, life } = this.#options;
    life?.ended();
    const stop = (): void => {
      this.#isGone = true;
      events.stopped(task);
    };
    if (this.#heldRequests > 0) journal.whenSaved(() => this.#isGone || stop());
    else stop();
  }

  aborting(task: number): void {
    this.#options.events.aborting?.(task);
  }

  printed(task: number, lines: number): void {
    this.#options.events.printed(task, lines);
  }

  request(task: number, request: number, operation: string, payload: Uint8Array): void {
    const { journal, executor } = this.#options;
    if (operation === 'record') return this.#record(payload);
    if (operation === 'send') return void (this.#sent ??= []).push(readChange(payload) as Outgoing);
    if (operation === 'remind' || operation === 'delete') return this.#change(request, operation, payload);
    if (operation === 'handled') return this.#options.life?.handled();
    if (operation === 'repeats') return void (this.#isRepetition = true);
    if (operation === 'saved') return this.#confirm(request);
    if (journal.isUnwritten) this.#checkOwnership();
    const leaves = operation === 'ask';
    const isForCluster = leaves || operation === 'ask-aside';
    // The bytes belong to the socket's buffer.
    const kept = journal.isSaved && !leaves ? payload : Buffer.from(payload);
    const send = (): void => {
      if (isForCluster) this.#heldRequests -= 1;
      if (this.#isGone || journal.isLost) return executor.answer(request, false, jobOver);
      this.hasEffects ||= leaves;
      this.#say((events) => events.request(task, request, operation, kept));
    };
    if (!leaves && journal.isSaved && !journal.isLost)
      return this.#options.events.request(task, request, operation, payload);
    if (isForCluster) this.#heldRequests += 1;
    if (leaves) journal.whenOwned(send);
    else journal.whenSaved(send);
  }

  #record(events: Uint8Array): void {
    const { journal, life } = this.#options;
    const saved = (): void => void (this.hasEffects = true);
    if (life === undefined) journal.record(events, saved);
    else life.record(events, saved, this.#sent?.splice(0));
  }

  /** Request 0 expects no answer. */
  #change(request: number, operation: 'remind' | 'delete', payload: Uint8Array): void {
    const { journal, life, executor } = this.#options;
    const refusal = life?.change(operation, payload);
    if (request !== 0) executor.answer(request, !refusal, refusal ? packRefusal(refusal) : empty);
    journal.whenSaved(() => (this.hasEffects ||= !journal.isLost));
  }

  #confirm(request: number): void {
    const { journal, executor } = this.#options;
    journal.saved().then(
      () => ((this.hasEffects = true), executor.answer(request, true, empty)),
      (error: unknown) => executor.answer(request, false, packRefusal(error)),
    );
  }

  exited(cause: string, fault: Fault): void {
    this.#isGone = true;
    this.#options.events.exited(cause, fault);
  }

  /**
   * Lets the next message start. If the log is behind, the message waits in the mailbox until the log has caught up.
   */
  #handlerEnded(): void {
    const { journal, events, handlerEnded } = this.#options;
    if (!journal.isSaved && this.#heldRequests === 0) events.returned?.();
    if (journal.isBehind) journal.whenSaved(handlerEnded);
    else handlerEnded();
  }

  /**
   * Checks once per message that no other activation has taken the log. Output waits for that. It is free while a write is
   * under way.
   */
  #checkOwnership(): void {
    const { journal, isContested = false } = this.#options;
    if ((isContested || journal.isUnwritten) && !this.#hasAsked) journal.whenOwned(() => undefined);
    this.#hasAsked = true;
  }

  #hold(say: (events: ExecutorEvents) => void): void {
    this.#checkOwnership();
    const { journal, events } = this.#options;
    if (journal.isSaved) return say(events);
    journal.whenSaved(() => this.#isGone || this.#say(say));
  }

  #say(say: (events: ExecutorEvents) => void): void {
    const { events } = this.#options;
    try {
      say(events);
    } catch (error) {
      // The value was invalid. Without the delay, this would end the executor.
      const message = `The executor has sent invalid data: ${String(error)}`;
      events.failed(0, { code: 'protocol_error', detail: '', message, error: new Uint8Array(0) });
    }
  }
}
