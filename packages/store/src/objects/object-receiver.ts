// The state machine that downloads one object: it requests the object, collects its chunks and acknowledges them.

import type { ProtocolError } from '@muster/base';
import type { ObjectChunk, ObjectHead } from '@muster/rexi';
import { isStoreErrorCode, StoreError, type StoreErrorContext } from '../errors.ts';
import { ownBytes } from '../own-bytes.ts';
import { cancel, defaultCredit, nothing, violation } from './transfer.ts';
import type { AskEvent, AskingMachine, GiveUp, ObjectAsk, Step } from './transfer.ts';

export interface ReceiverOptions {
  readonly id: number;
  /** The object's name, as `formatObjectName` makes it. */
  readonly object: string;
  /**
   * The size from the key. Objects of another size are refused before memory is allocated. Default: any size up to
   * `limit`.
   */
  readonly size?: number | undefined;
  /** For error messages. */
  readonly about?: StoreErrorContext;
  /** Maximum number of unacknowledged bytes. Default: 1 MiB. */
  readonly credit?: number;
  /** Maximum size of an object. Default: 1 GiB. */
  readonly limit?: number;
  /** Maximum allocation for the first bytes. Default: 16 MiB. */
  readonly first?: number;
  /** Receives the bytes of each chunk in order. Then the result contains none. */
  readonly into?: { add(bytes: Uint8Array): void } | undefined;
}

interface Filling {
  readonly is: 'filling';
  readonly size: number;
  buffer: Buffer;
  at: number;
  acked: number;
}
type State = { readonly is: 'waiting' } | Filling | { readonly is: 'over' };

/**
 * The buffer grows to this multiple of the received bytes, so a peer must send at least an eighth of the allocated
 * memory.
 */
const growth = 8;
const none = Buffer.alloc(0);

/**
 * The receiving side of one transfer. An object in one chunk is not copied. Others are copied once, from the frames
 * into their buffer. Up to 16 MiB, the full buffer is allocated with the first chunk. Above that, it grows by a factor
 * of eight, which copies the bytes so far again.
 */
export class ObjectReceiver implements AskingMachine<Uint8Array> {
  readonly #options: Required<Omit<ReceiverOptions, 'size' | 'into'>> & Pick<ReceiverOptions, 'size' | 'into'>;
  #state: State = { is: 'waiting' };

  constructor({ about = {}, credit = defaultCredit, limit = 2 ** 30, first = 16 * 2 ** 20, ...rest }: ReceiverOptions) {
    this.#options = { about, credit, limit, first, ...rest };
  }

  open(): Step<Uint8Array> {
    const { id, object, credit, size = 0, limit } = this.#options;
    if (size > limit) return this.#fail([], this.#tooLarge(size));
    return { send: [{ type: 'object-get', id, object, credit }] };
  }

  on(event: AskEvent): Step<Uint8Array> {
    if (this.#state.is === 'over') return nothing;
    switch (event.type) {
      case 'object-head':
        return this.#head(event);
      case 'object-chunk':
        return this.#chunk(event);
      case 'object-end':
        return this.#fail([], absent(event.code, this.#options.about));
      case 'give-up':
        return this.#fail(...givenUp(event, this.#options.id, this.#options.about));
    }
  }

  /**
   * The target buffer for the bytes of the next chunk, so that they can be read directly into it. Undefined: they are needed
   * separately, or do not belong here.
   */
  place(offset: number, length: number): Uint8Array | undefined {
    const state = this.#state;
    const { into, credit } = this.#options;
    if (state.is !== 'filling' || into || offset !== state.at || length === state.size) return undefined;
    const end = offset + length;
    if (end > state.size || end - state.acked > credit) return undefined;
    this.#makeRoom(state, end);
    return state.buffer.subarray(offset, end);
  }

  #head({ size }: ObjectHead): Step<Uint8Array> {
    if (this.#state.is !== 'waiting') return this.#violated(violation('sent two heads of one object'));
    if (size > this.#options.limit) return this.#fail([cancel(this.#options.id)], this.#tooLarge(size));
    if (size !== (this.#options.size ?? size)) {
      const detail = `it says ${this.#options.size} bytes, the object has ${size}`;
      return this.#fail([cancel(this.#options.id)], this.#error('bad_key', detail));
    }
    if (size === 0) return this.#finish(new Uint8Array());
    this.#state = { is: 'filling', size, buffer: none, at: 0, acked: 0 };
    return nothing;
  }

  #chunk({ offset, bytes }: ObjectChunk): Step<Uint8Array> {
    const state = this.#state;
    if (state.is !== 'filling') return this.#violated(violation('sent a chunk of an object before its head'));
    const { credit, id } = this.#options;
    const { size } = state;
    const end = offset + bytes.length;
    if (offset !== state.at || end > size || bytes.length === 0) {
      return this.#violated(
        violation(`sent bytes ${offset} to ${end} of an object, where ${state.at} to ${size} are due`),
      );
    }
    if (end - state.acked > credit)
      return this.#violated(violation(`sent more of an object than ${credit} bytes ahead`));
    if (this.#options.into) this.#options.into.add(bytes);
    else if (bytes.length === size) return this.#finish(ownBytes(bytes));
    else this.#put(state, bytes);
    state.at = end;
    if (end === size) return this.#finish(state.buffer);
    if ((end - state.acked) * 2 < credit) return nothing;
    state.acked = end;
    return { send: [{ type: 'object-ack', id, bytes: end }] };
  }

  #put(state: Filling, bytes: Uint8Array): void {
    this.#makeRoom(state, state.at + bytes.length);
    // These bytes were already read into their target buffer.
    if (bytes.buffer !== state.buffer.buffer) state.buffer.set(bytes, state.at);
  }

  #makeRoom(state: Filling, end: number): void {
    const { size, at } = state;
    if (state.buffer === none)
      state.buffer = Buffer.allocUnsafeSlow(Math.min(size, Math.max(end, this.#options.first)));
    state.buffer = roomFor(end, state.buffer, at, size);
  }

  #finish(value: Uint8Array): Step<Uint8Array> {
    this.#state = { is: 'over' };
    return { send: [], outcome: { ok: true, value } };
  }

  #fail(send: readonly ObjectAsk[], error: StoreError): Step<Uint8Array> {
    this.#state = { is: 'over' };
    return { send, outcome: { ok: false, error } };
  }

  #violated(broken: ProtocolError): Step<Uint8Array> {
    this.#state = { is: 'over' };
    const error = new StoreError('corrupt', { ...this.#options.about, detail: broken.message, cause: broken });
    return { send: [], outcome: { ok: false, error, violation: broken } };
  }

  #tooLarge(size: number): StoreError {
    return this.#error('full', `it has ${size} bytes, ${this.#options.limit} are the most taken here`);
  }

  #error(code: 'full' | 'bad_key', detail: string): StoreError {
    return new StoreError(code, { ...this.#options.about, detail });
  }
}

function roomFor(end: number, buffer: Buffer, filled: number, size: number): Buffer {
  if (end <= buffer.length) return buffer;
  const larger = Buffer.allocUnsafeSlow(Math.min(size, Math.max(end, buffer.length * growth)));
  buffer.copy(larger, 0, 0, filled);
  return larger;
}

/**
 * The error for an `end` of the other side. Unknown codes of newer nodes also mean that the object does not exist
 * there.
 */
export function absent(code: string, about: StoreErrorContext): StoreError {
  if (isStoreErrorCode(code)) return new StoreError(code, about);
  return new StoreError('lost', { ...about, detail: `the node answered ${JSON.stringify(code)}` });
}

/** Returns the cancel message to send (none if the link has ended), and the caller's error. */
export function givenUp(event: GiveUp, id: number, about: StoreErrorContext): [readonly ObjectAsk[], StoreError] {
  const error = new StoreError(event.code, { ...about, detail: event.detail });
  return [event.code === 'lost' ? [] : [cancel(id)], error];
}
