/** Implements the producer's option `aggregate`, which combines the values of several `send` calls into one event. */
import { createHash } from 'node:crypto';
import { onAbort, type Clock, type Timer } from '@muster/base';
import { plainCopy } from '@muster/rexi';
import { ownBytes } from '../arguments.ts';
import { holding } from '../pause.ts';
import { cancelledBy } from '../stopping.ts';
import { notSent } from './outbox.ts';

/** The values of one `send`. */
interface Part {
  readonly value: unknown;
  readonly metadata: unknown;
  readonly id: string | undefined;
  readonly bytes: number;
}

/** Values of which one event is made. */
interface Collection {
  readonly parts: Set<Part>;
  bytes: number;
  readonly sent: Promise<void>;
  readonly resolve: (sending: Promise<void>) => void;
  timer: Timer | undefined;
  /** Aborted when all its senders have cancelled. */
  stop: AbortController | undefined;
}

export interface AggregationOptions {
  readonly count: number;
  /** The total size of the values. Infinity: they are not measured. */
  readonly bytes: number;
  sizeOf(value: unknown): number;
  /** Milliseconds after the first value. 0: at the end of the tick. */
  readonly ms: number;
  readonly clock: Clock;
  /** Makes an event of the values, and sends it. */
  send(values: readonly unknown[], metadata: unknown, id: string | undefined, signal?: AbortSignal): Promise<void>;
}

/** Collects the values of a topic, and sends one event for all that came together. */
export class Aggregation {
  readonly #options: AggregationOptions;
  #next: Collection | undefined;

  constructor(options: AggregationOptions) {
    this.#options = options;
  }

  /** Resolves when the event with this value was accepted. */
  add(value: unknown, metadata: unknown, id: string | undefined, signal?: AbortSignal): Promise<void> {
    // The sender may reuse its objects.
    const copy = plainCopy(value, ownBytes);
    const bytes = this.#options.bytes === Infinity ? 0 : this.#options.sizeOf(copy);
    if ((this.#next?.bytes ?? 0) + bytes > this.#options.bytes) this.flush();
    const together = (this.#next ??= this.#begin());
    const part: Part = { value: copy, metadata: plainCopy(metadata, ownBytes), id, bytes };
    together.parts.add(part);
    together.bytes += bytes;
    const sent = signal ? this.#cancellable(together, part, signal) : together.sent;
    if (together.parts.size >= this.#options.count || together.bytes >= this.#options.bytes) this.flush();
    return sent;
  }

  /** Sends what has been collected. */
  flush(): void {
    const together = this.#next;
    if (together === undefined) return;
    this.#next = undefined;
    together.timer?.cancel();
    const parts = [...together.parts];
    if (parts.length === 0) return together.resolve(Promise.resolve());
    try {
      const values = parts.map(({ value }) => value);
      const metadata = parts.reduce<unknown>((all, part) => merged(all, part.metadata), undefined);
      together.resolve(this.#options.send(values, metadata, idOf(parts), together.stop?.signal));
    } catch (error) {
      together.resolve(Promise.reject(error));
    }
  }

  /** A value can be taken back only before it is aggregated. */
  #cancellable(together: Collection, part: Part, signal: AbortSignal): Promise<void> {
    together.stop ??= new AbortController();
    return new Promise((resolve, reject) => {
      const forget = onAbort(signal, () => {
        const isCollecting = this.#next === together;
        const text = 'The send was cancelled after its value was aggregated. It may still arrive.';
        reject(isCollecting ? notSent(signal) : cancelledBy(signal, text));
        together.parts.delete(part);
        together.bytes -= part.bytes;
        if (together.parts.size > 0) return;
        if (isCollecting) this.flush();
        else together.stop?.abort(signal.reason);
      });
      together.sent.finally(forget).then(resolve, reject);
    });
  }

  #begin(): Collection {
    const { ms, clock } = this.#options;
    let resolve: Collection['resolve'] = () => {};
    const sent = new Promise<void>((settle) => (resolve = settle));
    const together: Collection = { parts: new Set(), bytes: 0, sent, resolve, timer: undefined, stop: undefined };
    const due = (): void => {
      if (this.#next === together) this.flush();
    };
    if (ms > 0) together.timer = holding(clock, ms, due);
    else clock.soon(due);
    return together;
  }
}

function merged(earlier: unknown, later: unknown): unknown {
  if (hasFields(later)) return hasFields(earlier) ? { ...earlier, ...later } : { ...later };
  return later ?? earlier ?? later;
}

function hasFields(metadata: unknown): metadata is object {
  return Object.prototype.toString.call(metadata) === '[object Object]';
}

/**
 * The id of the combined event. Only events of the same values may share an id, or a consumer that skips duplicates
 * would lose values.
 */
function idOf(parts: readonly Part[]): string | undefined {
  const ids = parts.map(({ id }) => id);
  if (ids.includes(undefined)) return undefined;
  return ids.length === 1 ? ids[0] : createHash('sha256').update(JSON.stringify(ids)).digest('base64url');
}
