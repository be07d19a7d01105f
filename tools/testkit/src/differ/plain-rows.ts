// The row stream of `PlainWorld`, the plain JavaScript model of a cluster.
import type { Outcome, Rows } from './world.ts';

interface Cut {
  readonly limit?: number;
  readonly skip?: number;
}

async function* cut(rows: AsyncIterable<unknown>, { limit = Infinity, skip = 0 }: Cut): AsyncGenerator<unknown> {
  let seen = 0;
  if (limit === 0) return;
  for await (const row of rows) {
    seen += 1;
    if (seen > skip) yield row;
    if (seen === skip + limit) return;
  }
}

/** The rows of a plain generator, with the interface of a cluster's row stream. */
export class PlainRows implements Rows {
  readonly missing: readonly Outcome[];
  readonly #rows: AsyncGenerator<unknown>;

  constructor(rows: AsyncIterable<unknown>, options: Cut, missing: readonly Outcome[] = []) {
    this.#rows = cut(rows, options);
    this.missing = missing;
  }

  next(): Promise<IteratorResult<unknown>> {
    return this.#rows.next();
  }

  return(): Promise<unknown> {
    return this.#rows.return(undefined);
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    return this.#rows;
  }

  async *batches(): AsyncGenerator<readonly unknown[]> {
    for await (const row of this.#rows) yield [row];
  }

  async toArray(): Promise<unknown[]> {
    const all: unknown[] = [];
    for await (const row of this.#rows) all.push(row);
    return all;
  }
}
