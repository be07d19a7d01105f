/**
 * Puts a producer's large values in the store, and records each as a draft until its event is published, so that a
 * crash leaks no object.
 */
import type { Clock, Timer } from '@muster/base';
import { refHook, storeCodec, type ObjectRef, type PutOptions, type Store } from '@muster/store';
import type { Draft } from '../events.ts';
import { encodeFrame, type PackedEvent } from '../frame.ts';
import { unbound } from '../unbound.ts';

/** Milliseconds between two signs of life while objects wait for their events. The event system waits for an hour. */
const beat = 600_000;

export interface StagedValuesOptions {
  readonly producer: string;
  readonly clock: Clock;
  /** Resolves when the event system remembers the drafts. Without any, it only hears that the producer lives. */
  record(drafts: readonly Draft[]): Promise<void>;
}

/**
 * Stores values, and records the key of each one before, until its event is published. If the producer dies in between, consumers
 * remove the object. Such a record is a draft. Draft numbers are reused, so the event system holds no more drafts than there were
 * objects in flight at once.
 */
export class StagedValues {
  readonly #options: StagedValuesOptions;
  readonly #taken = new Set<number>();
  readonly #free: number[] = [];
  /** The drafts of the current tick, which are recorded together. */
  #next: { readonly drafts: Draft[]; readonly recorded: Promise<void> } | undefined;
  #timer: Timer | undefined;

  constructor(options: StagedValuesOptions) {
    this.#options = options;
  }

  /** Stores the value of an event. Returns the event with the key instead. */
  async keep(store: Store, event: PackedEvent, signal: AbortSignal): Promise<PackedEvent> {
    const number = this.#take();
    const announce = (key: string): Promise<void> => {
      const events = [withKey({ body: event.body, isKey: false, metadata: undefined, id: undefined }, key)];
      return this.#record({
        number,
        bytes: encodeFrame({ producer: this.#options.producer, first: 0, isEnd: false, events }),
      });
    };
    try {
      const { key } = await putBody(store, event, { announce, signal });
      return { ...withKey(event, key), draft: number };
    } catch (error) {
      this.#give(number); // The store undoes the put.
      throw error;
    }
  }

  /** The events were published, or their objects removed. */
  done(events: readonly PackedEvent[]): void {
    for (const { draft } of events) if (draft !== undefined) this.#give(draft);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #take(): number {
    const number = this.#free.pop() ?? this.#taken.size + 1;
    this.#taken.add(number);
    this.#timer ??= this.#options.clock.after(beat, () => this.#sendHeartbeat());
    return number;
  }

  #give(number: number): void {
    this.#taken.delete(number);
    this.#free.push(number);
  }

  #record(draft: Draft): Promise<void> {
    this.#next ??= this.#begin();
    this.#next.drafts.push(draft);
    return this.#next.recorded;
  }

  #begin(): { readonly drafts: Draft[]; readonly recorded: Promise<void> } {
    const drafts: Draft[] = [];
    const recorded = Promise.resolve().then(() => {
      this.#next = undefined;
      return this.#options.record(drafts);
    });
    return { drafts, recorded };
  }

  #sendHeartbeat(): void {
    this.#timer = undefined;
    if (this.#taken.size === 0) return;
    this.#timer = this.#options.clock.after(beat, () => this.#sendHeartbeat());
    this.#options.record([]).catch(() => {}); // The next one may arrive.
  }
}

const codec = storeCodec(refHook(unbound));

/** A value as the producer's store has encoded it. It is stored again unchanged. */
export class Verbatim {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** Stores the value of an event in the encoding that the store reads. */
export function putBody(
  store: Store,
  { body, isVerbatim }: PackedEvent,
  options: PutOptions,
): Promise<ObjectRef<unknown>> {
  return store.hasOwnCodec && !isVerbatim
    ? store.put(codec.decode(body, true), options)
    : store.putEncoded(body, options);
}

/** The event with the key of its value, which the store has. */
export function withKey(event: PackedEvent, key: string): PackedEvent {
  return { ...event, body: Buffer.from(key), isKey: true };
}
