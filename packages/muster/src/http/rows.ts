import { badOptions } from '@muster/base';

/** Rows to be sent: a stream of a cluster, or anything that can be looped over. */
export interface Rows<Row> extends AsyncIterable<Row> {
  /** The same by the batch, where it has them: cheaper than one by one. */
  batches?(): AsyncIterable<readonly Row[]>;
  /** Ends it, even if a reader waits for a row. */
  return?(): Promise<unknown>;
}

/** @throws ClusterError `bad_options` for what cannot be looped over: the promise of a value, say. */
export function checkRows(rows: unknown): void {
  if ((rows as Partial<Rows<unknown>> | undefined)?.[Symbol.asyncIterator] !== undefined) return;
  throw badOptions(
    'Rows are what stream(), scatter() or merge() give, or an async generator; a value is answered as it is.',
  );
}

/** Reads rows in batches for an HTTP response, and ends their source when the response ends. */
export class Reading<Row> {
  readonly #rows: Rows<Row>;
  readonly #batches: AsyncIterator<readonly Row[]>;
  #over = false;

  constructor(rows: Rows<Row>) {
    this.#rows = rows;
    this.#batches = (rows.batches?.() ?? oneByOne(rows))[Symbol.asyncIterator]();
  }

  /** The next batch; undefined: there is none. */
  async next(): Promise<readonly Row[] | undefined> {
    const { done, value } = await this.#batches.next();
    if (done !== true && !this.#over) return value;
    this.#over = true;
    return undefined;
  }

  /** The reader wants no more rows, so their source is ended. May be called twice. */
  end(): void {
    if (this.#over) return;
    this.#over = true;
    const ended = this.#rows.return === undefined ? this.#batches.return?.() : this.#rows.return();
    // There is nobody to tell, since the reader is gone.
    ended?.catch(() => undefined);
  }
}

async function* oneByOne<Row>(rows: AsyncIterable<Row>): AsyncGenerator<readonly Row[], void, undefined> {
  for await (const row of rows) yield [row];
}
