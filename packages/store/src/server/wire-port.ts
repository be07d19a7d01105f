// The client's side of the object server protocol (wire.ts): sends calls over one connection, matches their answers,
// transfers large objects in chunks, and times out silent calls.

import { Semaphore } from '@muster/base';
import { onAbort, type Clock, type Message, type Timer } from '@muster/rexi';
import { StoreError } from '../errors.ts';
import { ObjectReceiver } from '../objects/object-receiver.ts';
import { ObjectSender } from '../objects/object-sender.ts';
import { nobodyLeaves } from '../single-flight.ts';
import type { Held } from '../objects/pieces.ts';
import type { AskEvent } from '../objects/transfer.ts';
import type { ServerAnswer, ServerCall, ServerPort } from './calls.ts';
import { decodeAnswer, decodeError, encodeCall, maxOpen, maxUploads, transferCredit } from './wire.ts';
import type { EncodedCall } from './wire.ts';

export interface WirePortOptions {
  readonly instance: string;
  readonly clock: Clock;
  /** `tail`: bytes after the value of a request. */
  readonly send: (message: Message, tail?: Uint8Array) => void;
  readonly hangUp: () => void;
  /** Maximum size of an object in bytes. Default: 1 GiB. */
  readonly largest?: number;
  /** Timeout in ms without progress of a call, except for waits. Default: 30 s. */
  readonly silence?: number;
  /** Maximum size of a chunk in bytes. */
  readonly chunk: number;
}

interface Asked {
  readonly op: ServerCall['op'];
  readonly id: number;
  /** When the last message about the call arrived, on the clock. */
  heard: number;
  readonly resolve: (answer: ServerAnswer) => void;
  readonly reject: (error: Error) => void;
  /** Stops listening to the caller's signal. */
  forget?: () => void;
  sender?: ObjectSender;
  receiver?: ObjectReceiver;
}

/** Maximum number of open calls, in addition to waits, because cancelled ones use a slot at the server for a moment. */
const maxCalls = 512;
const waits = maxOpen / 2 - maxCalls;
const uploads = maxUploads / 2;

/** The client's side of one connection: many simultaneous calls, each answered once. */
export class WirePort implements ServerPort {
  readonly instance: string;
  readonly #options: Required<WirePortOptions>;
  readonly #asked = new Map<number, Asked>();
  readonly #maxCalls = new Semaphore(maxCalls);
  /** Waits have separate slots, because their result may depend on another call of this client. */
  readonly #waits = new Semaphore(waits);
  readonly #uploads = new Semaphore(uploads);
  #lastId = 0;
  #alarm: Timer | undefined;
  /** When the next check is due. */
  #due = 0;
  /** Why the server can no longer be used. */
  #gone: StoreError | undefined;

  constructor(options: WirePortOptions) {
    this.instance = options.instance;
    this.#options = { largest: 2 ** 30, silence: 30_000, ...options };
  }

  /** Number of open calls. */
  get open(): number {
    return this.#asked.size;
  }

  ask(call: ServerCall, signal: AbortSignal): Promise<ServerAnswer> {
    const encoded = encodeCall(call);
    // Later messages depend on it, so it does not wait for a slot.
    if (call.op === 'share') this.#maxCalls.hold();
    else if (encoded.follows || !this.#slotsOf(call.op).tryTake()) return this.#askLater(call, encoded, signal);
    return this.#ask(call, encoded, undefined, signal);
  }

  /** Where to put the bytes of an arriving chunk, if known. */
  place(id: number, offset: number, length: number): Uint8Array | undefined {
    return this.#asked.get(id)?.receiver?.place(offset, length);
  }

  /** @throws ProtocolError if the server violated the protocol. The connection must be closed. */
  receive(message: Message): void {
    switch (message.type) {
      case 'response': {
        const asked = this.#asked.get(message.id);
        if (asked === undefined) return;
        this.#finish(asked);
        if (message.ok) asked.resolve(decodeAnswer(asked.op, message.value));
        else asked.reject(decodeError(message.value, { store: this.instance }));
        return;
      }
      case 'object-head':
      case 'object-chunk':
        return this.#receiving(message);
      case 'object-ack': {
        const asked = this.#asked.get(message.id);
        if (asked?.sender === undefined) return;
        asked.heard = this.#options.clock.now();
        for (const chunk of asked.sender.ack(message.bytes)) this.#options.send(chunk);
      }
    }
  }

  /** The connection has ended, because the server has ended or cannot be reached. */
  ended(reason: string): void {
    this.#end(new StoreError('server_gone', { store: this.instance, detail: reason }));
  }

  close(): void {
    this.#end(new StoreError('closed', { store: this.instance }));
    this.#options.hangUp();
  }

  async #askLater(call: ServerCall, encoded: EncodedCall, signal: AbortSignal): Promise<ServerAnswer> {
    const bytes = encoded.follows && 'bytes' in call ? call.bytes : undefined;
    if (bytes) await this.#uploads.take(signal);
    try {
      await this.#slotsOf(call.op).take(signal);
      return await this.#ask(call, encoded, bytes, signal);
    } finally {
      if (bytes) this.#uploads.give();
    }
  }

  /** Sends a call with an acquired slot, which is released at the end of the call. */
  #ask(
    call: ServerCall,
    { value, tail }: EncodedCall,
    bytes: Held | undefined,
    signal: AbortSignal,
  ): Promise<ServerAnswer> {
    if (this.#gone) {
      this.#slotsOf(call.op).give();
      return Promise.reject(this.#gone);
    }
    const id = this.#nextId();
    const { send, clock, chunk } = this.#options;
    return new Promise<ServerAnswer>((resolve, reject) => {
      const asked: Asked = { op: call.op, id, heard: clock.now(), resolve, reject };
      this.#asked.set(id, asked);
      if (signal !== nobodyLeaves) asked.forget = onAbort(signal, () => this.#cancel(asked));
      send({ type: 'request', id, name: call.op, value }, tail);
      if (bytes) {
        asked.sender = new ObjectSender({ id, bytes, credit: transferCredit, chunk });
        for (const message of asked.sender.open()) if (message.type === 'object-chunk') send(message);
      }
      if (this.#alarm === undefined) this.#watch();
    });
  }

  #receiving(message: Extract<AskEvent, { type: 'object-head' | 'object-chunk' }>): void {
    const asked = this.#asked.get(message.id);
    if (asked === undefined) return;
    asked.heard = this.#options.clock.now();
    const { largest } = this.#options;
    asked.receiver ??= new ObjectReceiver({
      id: message.id,
      object: '',
      credit: transferCredit,
      limit: largest,
      first: largest, // The own server is trusted with the size of an object. Allocated memory is not used before data arrives.
      about: { store: this.instance },
    });
    const { send, outcome } = asked.receiver.on(message);
    for (const said of send) this.#options.send(said);
    if (outcome === undefined) return;
    this.#finish(asked);
    if (outcome.ok) return asked.resolve(outcome.value);
    asked.reject(outcome.error);
    if (outcome.violation) throw outcome.violation;
  }

  #cancel(asked: Asked): void {
    if (this.#asked.get(asked.id) !== asked) return;
    this.#finish(asked);
    this.#options.send({ type: 'object-end', id: asked.id, code: 'cancelled' });
    asked.reject(new StoreError('cancelled', { store: this.instance }));
  }

  #watch(): void {
    const { clock, silence } = this.#options;
    this.#due = clock.now() + silence / 2;
    this.#alarm = clock.after(silence / 2, this.#checkTimeouts);
  }

  /** Times out silent calls, with one timer for all. The server checks the timeout of waits. */
  readonly #checkTimeouts = (): void => {
    this.#alarm = undefined;
    const { clock, silence, send } = this.#options;
    const detail = `the server said nothing for ${silence} ms`;
    // This process was busy for this time, so it could not receive anything.
    const blockedMs = clock.now() - this.#due;
    for (const asked of this.#asked.values()) {
      asked.heard += blockedMs;
      if (asked.op === 'wait' || clock.now() - asked.heard < silence) continue;
      this.#finish(asked);
      send({ type: 'object-end', id: asked.id, code: 'cancelled' });
      asked.reject(new StoreError('timeout', { store: this.instance, detail }));
    }
    if (this.#asked.size > 0) this.#watch();
  };

  #finish({ id, op, forget }: Asked): void {
    forget?.();
    this.#asked.delete(id);
    this.#slotsOf(op).give();
  }

  #slotsOf(op: ServerCall['op']): Semaphore {
    return op === 'wait' ? this.#waits : this.#maxCalls;
  }

  #end(error: StoreError): void {
    if (this.#gone) return;
    this.#gone = error;
    this.#alarm?.cancel();
    for (const asked of this.#asked.values()) {
      this.#finish(asked);
      asked.reject(error);
    }
  }

  /** From 1 to 2^32 - 1, then again from 1, without IDs that are in use. */
  #nextId(): number {
    do this.#lastId = (this.#lastId % 0xffff_ffff) + 1;
    while (this.#asked.has(this.#lastId));
    return this.#lastId;
  }
}
