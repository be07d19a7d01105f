import type { Clock, Timer } from '@muster/base';
import type { AskEvent, AskingMachine, GiveUp, ObjectAsk, Step } from './transfer.ts';

export interface ExchangeOptions<T> {
  readonly machine: AskingMachine<T>;
  readonly clock: Clock;
  /** Maximum time without an answer in ms. */
  readonly silence: number;
  send(message: ObjectAsk): void;
}

/**
 * Runs one protocol state machine of the requesting side: sends messages, checks the timeout, and settles one promise.
 */
export class Exchange<T> {
  readonly result: Promise<T>;
  readonly #options: ExchangeOptions<T>;
  #resolve!: (value: T) => void;
  #reject!: (error: Error) => void;
  #heard: number;
  #alarm: Timer | undefined;

  constructor(options: ExchangeOptions<T>) {
    this.#options = options;
    this.#heard = options.clock.now();
    this.result = new Promise<T>((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  open(): void {
    this.#watch(this.#options.silence);
    this.#perform(this.#options.machine.open());
  }

  /** @throws ProtocolError if the peer violated the protocol. The exchange has failed then. */
  take(event: AskEvent): void {
    this.#heard = this.#options.clock.now();
    this.#perform(this.#options.machine.on(event));
  }

  giveUp(code: GiveUp['code'], detail?: string): void {
    this.take(detail === undefined ? { type: 'give-up', code } : { type: 'give-up', code, detail });
  }

  #perform({ send, outcome }: Step<T>): void {
    for (const message of send) this.#options.send(message);
    if (outcome === undefined) return;
    this.#alarm?.cancel();
    if (outcome.ok) return this.#resolve(outcome.value);
    this.#reject(outcome.error);
    if (outcome.violation) throw outcome.violation;
  }

  /**
   * Uses one timer for the whole exchange, which checks when the last message arrived, instead of a new timer per
   * chunk.
   */
  #watch(ms: number): void {
    const { clock, silence } = this.#options;
    this.#alarm = clock.after(ms, () => {
      const left = this.#heard + silence - clock.now();
      if (left > 0) this.#watch(left);
      else this.giveUp('timeout', `the node said nothing for ${silence} ms`);
    });
  }
}
