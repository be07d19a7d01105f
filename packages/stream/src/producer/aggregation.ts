import { createHash } from 'node:crypto';
import type { Clock, Timer } from '@muster/base';
import { plainCopy } from '@muster/rexi';

/** Values of which one event is made. */
interface Together {
  readonly values: unknown[];
  bytes: number;
  /** Of all values; of one field that several have, the last. */
  metadata: unknown;
  /** Of the values that have one. */
  readonly ids: string[];
  readonly sent: Promise<void>;
  readonly resolve: (sending: Promise<void>) => void;
  timer: Timer | undefined;
}

export interface AggregationOptions {
  readonly count: number;
  /** Of the values together. Infinity: they are not measured. */
  readonly bytes: number;
  sizeOf(value: unknown): number;
  /** Milliseconds after the first value. 0: at the end of the turn. */
  readonly ms: number;
  readonly clock: Clock;
  /** Makes an event of the values, and sends it. */
  send(values: readonly unknown[], metadata: unknown, id: string | undefined): Promise<void>;
}

/** Collects the values of a topic, and sends one event for all that came together. */
export class Aggregation {
  readonly #options: AggregationOptions;
  #next: Together | undefined;

  constructor(options: AggregationOptions) {
    this.#options = options;
  }

  /** Resolves when the event with this value was accepted. */
  add(value: unknown, metadata: unknown, id: string | undefined): Promise<void> {
    // The sender may reuse its objects.
    const copy = plainCopy(value);
    const bytes = this.#options.bytes === Infinity ? 0 : this.#options.sizeOf(copy);
    if ((this.#next?.bytes ?? 0) + bytes > this.#options.bytes) this.flush();
    const together = (this.#next ??= this.#begin());
    together.values.push(copy);
    together.bytes += bytes;
    if (id !== undefined) together.ids.push(id);
    together.metadata = merged(together.metadata, plainCopy(metadata));
    if (together.values.length >= this.#options.count) this.flush();
    return together.sent;
  }

  /** Sends what has been collected. */
  flush(): void {
    const together = this.#next;
    if (together === undefined) return;
    this.#next = undefined;
    together.timer?.cancel();
    try {
      together.resolve(this.#options.send(together.values, together.metadata, idOf(together)));
    } catch (error) {
      together.resolve(Promise.reject(error));
    }
  }

  #begin(): Together {
    const { ms, clock } = this.#options;
    let resolve: Together['resolve'] = () => {};
    const sent = new Promise<void>((settle) => (resolve = settle));
    const together: Together = { values: [], ids: [], bytes: 0, metadata: undefined, sent, resolve, timer: undefined };
    const due = (): void => {
      if (this.#next === together) this.flush();
    };
    if (ms > 0) together.timer = clock.after(ms, due);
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

/** Only events of the same values may share an id: a consumer that skips repeated events would lose the other values. */
function idOf({ values, ids }: Together): string | undefined {
  if (ids.length < values.length) return undefined;
  return ids.length === 1 ? ids[0] : createHash('sha256').update(JSON.stringify(ids)).digest('base64url');
}
