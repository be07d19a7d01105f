// The async iterator over a request's rows, on which `RowStream` and `MapStream` are built.
import { badOptions, type ClusterError } from '@muster/base';
import { endedBy } from './ended-by.ts';

/** The source of a request's rows. */
export interface RowSource<Row> {
  readonly job: string;
  /** Returns the next rows, at least one. Undefined: the end. Earlier rows count as consumed. */
  pull(): Promise<readonly Row[] | undefined>;
  /**
   * Ends the request and kills its remaining jobs. Can be called twice. `unread`: delivered rows that nobody will read.
   */
  end(unread?: readonly Row[]): void;
}

const nothing = (): void => undefined;

/** Reads the rows of a request once: with `for await`, in batches, or all at once. */
export class RowReader<Row> implements AsyncIterableIterator<Row>, AsyncDisposable {
  readonly #source: RowSource<Row>;
  /** How the rows are read. `new`: not yet, or one by one with `next`. */
  #reading: 'new' | 'rows' | 'batches' | 'over' = 'new';
  #rows: readonly Row[] = [];
  #at = 0;
  /** Rows that were fetched but not taken. */
  #unread = 0;
  /** Calls of `next` that need new rows. Later calls wait for the last of them. */
  #waiting = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(source: RowSource<Row>) {
    this.#source = source;
  }

  /** Number of fetched rows that were not taken. */
  protected get unread(): number {
    return this.#unread + this.#rows.length - this.#at;
  }

  next(): Promise<IteratorResult<Row, undefined>> {
    if (this.#reading === 'batches') return Promise.reject(this.#readTwice());
    if (this.#waiting === 0 && this.#at < this.#rows.length) return Promise.resolve(this.#step());
    this.#waiting += 1;
    const before = this.#last;
    let onDone = nothing;
    // A separate promise. If others waited for the returned one, the stack of an error would not show the caller.
    this.#last = new Promise((resolve) => (onDone = resolve));
    const next = this.#advance(before, () => {
      onDone();
      next.catch(nothing); // A caller that asks ahead may handle the error later, so it must not count as unhandled.
    });
    return next;
  }

  /** Ends the request and kills its remaining jobs. */
  return(): Promise<IteratorResult<Row, undefined>> {
    const unread = this.#rows.slice(this.#at);
    this.#source.end(unread);
    this.#reading = 'over';
    this.#unread += unread.length;
    this.#rows = [];
    this.#at = 0;
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Starts the read. The returned iterator can be used in several loops, e.g. to read a header first. */
  [Symbol.asyncIterator](): AsyncIterableIterator<Row, undefined> {
    this.#begin('rows');
    const reading: AsyncIterableIterator<Row, undefined> = {
      next: () => this.next(),
      return: () => this.return(),
      [Symbol.asyncIterator]: () => reading,
    };
    return reading;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** Returns the rows in batches, as they arrive. This is faster than single rows. */
  batches(): AsyncGenerator<readonly Row[], void, undefined> {
    this.#begin('batches');
    return endedBy(this.#batches(), () => this.#source.end());
  }

  /** Returns all rows. */
  async toArray(): Promise<Row[]> {
    const all: Row[] = [];
    for await (const rows of this.batches()) for (const row of rows) all.push(row);
    return all;
  }

  #begin(reading: 'rows' | 'batches'): void {
    if (this.#reading !== 'new') throw this.#readTwice();
    this.#reading = reading;
  }

  #readTwice(): ClusterError {
    return badOptions(
      'The rows of a stream can be read only once, and this one was already read or ended; keep them with toArray(), or repeat the request.',
      { job: this.#source.job },
    );
  }

  async *#batches(): AsyncGenerator<readonly Row[], void, undefined> {
    try {
      // Rows that were fetched for `next`. From here on, the reader of the batches owns them.
      const rest = this.#rows.slice(this.#at);
      this.#at = this.#rows.length;
      if (rest.length > 0) yield rest;
      for (let rows = await this.#source.pull(); rows !== undefined; rows = await this.#source.pull()) yield rows;
    } finally {
      this.#source.end();
    }
  }

  async #advance(before: Promise<void>, onDone: () => void): Promise<IteratorResult<Row, undefined>> {
    await before;
    try {
      if (this.#at === this.#rows.length) {
        const rows = await this.#source.pull();
        if (rows === undefined) return await this.return();
        this.#rows = rows;
        this.#at = 0;
      }
      return this.#step();
    } finally {
      // This must happen before the caller continues. Otherwise its next call, and all following ones, would wait
      // behind this one.
      this.#waiting -= 1;
      onDone();
    }
  }

  #step(): IteratorResult<Row, undefined> {
    const value = this.#rows[this.#at] as Row;
    this.#at += 1;
    return { done: false, value };
  }
}
