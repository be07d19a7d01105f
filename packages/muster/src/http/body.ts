// Turns rows into the text chunks of an HTTP response body, for `send.ts` and `response.ts`.
import type { Clock } from '@muster/base';
import { watchingInterruption, within } from '@muster/base';
import type { Format } from './format.ts';
import type { Rows } from './rows.ts';
import { Reading } from './rows.ts';

/** The approximate length of a chunk: large enough to be cheap, small enough for a slow client. */
const chunkLength = 2 ** 16;

/** The source of a response's body. */
export interface Chunks {
  /** Undefined: the end. */
  next(): Promise<Uint8Array | string | undefined>;
  /** The text that replaces the rest after an error. Undefined: the response is cut off. */
  failure(error: unknown): string | undefined;
  end(): void;
}

/** The body of a response. Its chunks are made on demand, so a slow client slows the rows. */
export class Body<Row> implements Chunks {
  readonly #reading: Reading<Row>;
  readonly #format: Format<Row>;
  readonly #clock: Clock;
  #batch: readonly Row[] = [];
  #at = 0;
  #rows = 0;
  #next: Promise<readonly Row[] | undefined> | undefined;
  #isEnded = false;
  #interrupted: string | undefined;

  constructor(rows: Rows<Row>, format: Format<Row>, clock: Clock) {
    this.#reading = new Reading(rows);
    this.#format = format;
    this.#clock = clock;
  }

  /** Returns the next chunk, or undefined at the end. @throws any error from reading the rows */
  async next(): Promise<string | undefined> {
    if (this.#isEnded) return undefined;
    if (this.#at === this.#batch.length) {
      const batch = await this.#nextBatch();
      if (batch === 'idle') return this.#format.idle?.text;
      if (batch === undefined) {
        this.#isEnded = true;
        return this.#interrupted ?? this.#format.end(this.#rows);
      }
      this.#batch = batch;
      this.#at = 0;
    }
    return this.#write();
  }

  /** The text that replaces the remaining rows after an error, if the format has one. */
  failure(error: unknown): string | undefined {
    return this.#format.failure?.(error);
  }

  /** Stops reading rows. May be called twice. */
  end(): void {
    this.#isEnded = true;
    this.#reading.end();
  }

  #write(): string {
    let text = '';
    for (; this.#at < this.#batch.length && text.length < chunkLength; this.#at += 1) {
      text += this.#format.row(this.#batch[this.#at] as Row);
      this.#rows += 1;
    }
    return text;
  }

  /** Returns the next batch, or `idle` if none has arrived within the format's idle time. */
  async #nextBatch(): Promise<readonly Row[] | undefined | 'idle'> {
    const { idle } = this.#format;
    this.#next ??= this.#read();
    if (idle === undefined) return this.#taken(await this.#next);
    const news = await within(this.#next, { ms: idle.ms, clock: this.#clock }, () => 'idle' as const);
    return news === 'idle' ? news : this.#taken(news);
  }

  #read(): Promise<readonly Row[] | undefined> {
    const { interrupted } = this.#format;
    const read = (): Promise<readonly Row[] | undefined> => this.#reading.next();
    return interrupted === undefined ? read() : watchingInterruption(read, () => (this.#interrupted = interrupted));
  }

  #taken(batch: readonly Row[] | undefined): readonly Row[] | undefined {
    this.#next = undefined;
    return batch;
  }
}
