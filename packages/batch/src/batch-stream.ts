import { onAbort, type Clock, type Timer } from '@muster/base';
import type { Claim } from './claim.ts';
import type { Column } from './columns/column.ts';
import { BatchMeta } from './meta.ts';

export interface StreamSource {
  readonly clock: Clock;
  readonly lease: number;
  /** Rows of each part that the reader gets. */
  readonly size: number;
  /** Claims that are read ahead. */
  readonly prefetch: number;
  readonly signal: AbortSignal | undefined;
  claim(signal: AbortSignal): Promise<Claim | undefined>;
  get(meta: BatchMeta): Promise<Record<string, Column>>;
  /** Those of these rows that were not removed. */
  remaining(meta: BatchMeta): Promise<BatchMeta>;
}

/** Some rows with their cells. */
export interface BatchPart {
  readonly meta: BatchMeta;
  readonly columns: Readonly<Record<string, Column>>;
}

interface Read {
  readonly claim: Claim;
  readonly columns: Record<string, Column>;
  readonly renewal: { end(): void };
}

/**
 * The rows of a task, a few at a time: `for await (const { columns } of batches.stream(…))`. Further rows are read
 * meanwhile. Rows are acknowledged when the loop asks for more, and leases are renewed until then. If the loop is left,
 * rows that it has not finished go back.
 */
export class BatchStream implements AsyncIterable<BatchPart> {
  readonly #source: StreamSource;
  readonly #seen: BatchMeta[] = [];

  constructor(source: StreamSource) {
    this.#source = source;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<BatchPart, void, undefined> {
    const { signal, prefetch, size } = this.#source;
    const over = new AbortController();
    const forget = signal && onAbort(signal, () => over.abort(signal.reason));
    const ahead: Promise<Read | undefined>[] = [];
    const acks: Promise<void>[] = [];
    let claiming: Promise<Claim | undefined> | undefined;
    const readOn = (): void => {
      // One after the other: if a later claim got the last rows, an earlier one would wait for their end.
      const claim = (): Promise<Claim | undefined> => this.#source.claim(over.signal);
      claiming = claiming?.then((earlier) => earlier && claim()) ?? claim();
      const next = this.#read(claiming, over.signal);
      next.catch(() => undefined); // It is awaited when its turn comes.
      ahead.push(next);
    };
    try {
      for (let n = 0; n <= prefetch; n += 1) readOn();
      for (;;) {
        const read = await (ahead[0] as Promise<Read | undefined>);
        if (read === undefined) return;
        const { claim, columns, renewal } = read;
        for (let at = 0; at < claim.count; at += size) {
          const meta = BatchMeta.slice(claim.meta, at, at + size);
          const cut = (column: Column): Column => column.slice(at, at + size);
          const part = Object.fromEntries(Object.entries(columns).map(([name, column]) => [name, cut(column)]));
          yield { meta, columns: part };
          this.#seen.push(meta);
          // The loop does not wait for these. If one fails, the last acknowledgement has its rows.
          if (at + size < claim.count) acks.push(claim.ack(meta).catch(() => undefined));
        }
        renewal.end();
        await Promise.all([...acks.splice(0), claim.ack()]);
        void ahead.shift();
        readOn();
      }
    } finally {
      forget?.();
      over.abort();
      await Promise.all(acks);
      await Promise.all(ahead.map((read) => read.then(release, () => undefined)));
    }
  }

  /** Reads again what a loop has finished, in the same order. Nothing is consumed. Rows that were removed are missing. */
  async *replay(): AsyncGenerator<BatchPart, void, undefined> {
    for (const seen of this.#seen) {
      const meta = await this.#source.remaining(seen);
      if (BatchMeta.count(meta) > 0) yield { meta, columns: await this.#source.get(meta) };
    }
  }

  async #read(claiming: Promise<Claim | undefined>, signal: AbortSignal): Promise<Read | undefined> {
    const claim = await claiming;
    if (claim === undefined) return undefined;
    const renewal = this.#renew(claim);
    try {
      return { claim, columns: await claim.get({ signal }), renewal };
    } catch (error) {
      renewal.end();
      await claim.release().catch(() => undefined);
      throw error;
    }
  }

  #renew(claim: Claim): { end(): void } {
    const { clock, lease } = this.#source;
    let timer: Timer;
    const plan = (): void => {
      timer = clock.after(lease / 3, () => {
        plan();
        // If it is too late, the acknowledgement says so.
        claim.extend(lease).catch(() => undefined);
      });
    };
    plan();
    return { end: () => timer.cancel() };
  }
}

async function release(read: Read | undefined): Promise<void> {
  read?.renewal.end();
  // What cannot be given back returns when its lease ends.
  await read?.claim.release().catch(() => undefined);
}
