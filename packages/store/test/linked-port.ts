import type { Clock } from '@muster/base';
import { decodeMessage, encodeMessage } from '@muster/rexi';
import type { ObjectPort, ObjectPortHandler } from '../src/objects/object-port.ts';
import { ObjectService, type ObjectServiceOptions } from '../src/objects/object-service.ts';
import type { ObjectAnswer, ObjectAsk } from '../src/objects/transfer.ts';

/** A port whose service is at the other end of a simulated link, which uses the real message codec and can be cut. */
export class LinkedPort implements ObjectPort {
  readonly service: ObjectService;
  /** The messages of the asking side. */
  readonly asked: ObjectAsk[] = [];
  readonly answered: ObjectAnswer[] = [];
  closed = false;
  /** While true, answers are dropped: the peer is silent. */
  mute = false;
  /** While true, cancellations wait in the body lane, and gets overtake them. */
  congested = false;
  readonly #behind: (() => void)[] = [];
  readonly #clock: Clock;
  #handler: ObjectPortHandler | undefined;
  #over = false;

  constructor(clock: Clock, options: Omit<ObjectServiceOptions, 'send'>) {
    this.#clock = clock;
    this.service = new ObjectService({ ...options, send: (message) => this.answer(message) });
  }

  send(message: ObjectAsk, left?: () => void): void {
    if (this.#over) return;
    const leave = (): void => {
      left?.();
      this.asked.push(message);
      this.#deliver(() => this.service.receive(throughWire(message)));
    };
    if (this.congested && message.type === 'object-end') this.#behind.push(leave);
    else leave();
  }

  /** Lets the body lane continue. */
  clear(): void {
    this.congested = false;
    for (const leave of this.#behind.splice(0)) leave();
  }

  answer(message: ObjectAnswer): void {
    this.answered.push(message);
    this.#deliver(() => this.mute || this.#handler?.message(throughWire(message)));
  }

  handle(handler: ObjectPortHandler): void {
    this.#handler = handler;
  }

  close(): void {
    this.closed = true;
    this.cut('closed');
  }

  cut(reason: string): void {
    if (this.#over) return;
    this.#over = true;
    this.service.closed();
    this.#handler?.ended(reason);
  }

  #deliver(run: () => void): void {
    this.#clock.soon(() => {
      if (!this.#over) run();
    });
  }
}

function throughWire<M extends ObjectAsk | ObjectAnswer>(message: M): M {
  return decodeMessage(Buffer.concat(encodeMessage(message))) as M;
}
