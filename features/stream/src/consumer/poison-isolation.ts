/**
 * Protects a consumer from poison events, which crash the process that handles them. A suspect is an event whose
 * previous consumer vanished while holding it. Suspects run alone, so that a further crash has one culprit.
 */
import type { Clock, Timer } from '@muster/base';
import type { Delivery } from '../events.ts';
import { holding } from '../pause.ts';
import type { StreamEvent } from './stream-event.ts';

/** Milliseconds for which the suspects of one crash together may keep other events waiting. */
const patience = 5_000;
/**
 * The same limit for a suspect that has failed before, or has only one attempt. Another event's crash could make it a
 * dead letter.
 */
const longTimeout = 60_000;

export interface PoisonIsolationOptions {
  readonly clock: Clock;
  readonly attempts: number;
  /** The user settles each event without waiting for further ones. */
  settlesEach(): boolean;
  /** Resolves when the event system will count a death of this consumer against the message. Never rejects. */
  begin(delivery: Delivery): Promise<void>;
  /** `admits` may now answer differently. */
  changed(): void;
}

/**
 * Isolates possible poison events: runs an event alone if its last consumer has vanished, so that another crash counts only
 * against the event that has caused it.
 *
 * A user who collects a batch asks for more before settling anything, and slow events would stop all others. So the waiting is bounded.
 * Afterwards suspects run beside others, and a crash does not count against them. Each restart settles the first of them, so an event
 * that kills its consumer soon comes first. A last attempt stays alone to its end if the user is known to collect no batch.
 */
export class PoisonIsolation {
  readonly #options: PoisonIsolationOptions;
  /** The suspect against which a crash counts. */
  #trial: { readonly event: StreamEvent<unknown>; isBegun: boolean } | undefined;
  #waited = 0;
  #wait: { readonly since: number; readonly timer: Timer | undefined } | undefined;

  constructor(options: PoisonIsolationOptions) {
    this.#options = options;
  }

  /** Whether the user may get the event now, while holding `handed` others. */
  admits(event: StreamEvent<unknown>, handed: number): boolean {
    const trial = this.#trial;
    if (trial?.event === event) return trial.isBegun;
    this.stopWaiting();
    if (trial === undefined && !isSuspect(event)) {
      this.#waited = 0;
      return true;
    }
    const { clock, changed, attempts, settlesEach } = this.#options;
    if (trial && trial.event.cameWith >= attempts && settlesEach()) {
      this.#wait = { since: clock.now(), timer: undefined };
      return false;
    }
    const left = Math.max(this.#timeoutFor(event), this.#timeoutFor(trial?.event)) - this.#waited;
    if (left <= 0) return true;
    if (trial || handed > 0) this.#wait = { since: clock.now(), timer: holding(clock, left, changed) };
    else void this.#begin(event);
    return false;
  }

  /** A trial lasts until the event system knows the decision: a crash before that would still count. */
  settled(event: StreamEvent<unknown>, stored: Promise<void>): void {
    if (this.#trial?.event !== event) return;
    const end = (): void => {
      this.#trial = undefined;
      this.#options.changed();
    };
    stored.then(end, end);
  }

  stopWaiting(): void {
    if (this.#wait === undefined) return;
    this.#waited += this.#options.clock.now() - this.#wait.since;
    this.#wait.timer?.cancel();
    this.#wait = undefined;
  }

  #timeoutFor(event: StreamEvent<unknown> | undefined): number {
    if (event === undefined || !isSuspect(event)) return 0;
    return event.cameWith > 1 || this.#options.attempts === 1 ? longTimeout : patience;
  }

  async #begin(event: StreamEvent<unknown>): Promise<void> {
    const trial = { event, isBegun: false };
    this.#trial = trial;
    await this.#options.begin(event.arrival.delivery);
    trial.isBegun = true;
    this.#options.changed();
  }
}

export function isSuspect({ arrival }: StreamEvent<unknown>): boolean {
  return arrival.delivery.isSuspect === true;
}
