// The rows that `muster/http` accepts, and a reader that takes them in batches.
import { badOptions } from '@muster/base';

/** Rows to be sent: a stream of a cluster, or anything that can be looped over. */
export interface Rows<Row> extends AsyncIterable<Row> {
  /** The same rows in batches, if the source supports that. It is cheaper than reading them one by one. */
  batches?(): AsyncIterable<readonly Row[]>;
  /** Ends the source, even while a reader waits for a row. */
  return?(): Promise<unknown>;
}

/** @throws ClusterError `bad_options` if `rows` is not an async iterable, such as a promise. */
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
  #isEnded = false;

  constructor(rows: Rows<Row>) {
    this.#rows = rows;
    this.#batches = (rows.batches?.() ?? oneByOne(rows))[Symbol.asyncIterator]();
  }

  /** The next batch; undefined: there is none. */
  async next(): Promise<readonly Row[] | undefined> {
    const { done, value } = await this.#batches.next();
    if (done !== true && !this.#isEnded) return value;
    this.#isEnded = true;
    return undefined;
  }

  /** The reader wants no more rows, so their source is ended. May be called twice. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const ended = this.#rows.return === undefined ? this.#batches.return?.() : this.#rows.return();
    // Ignore errors, since the reader is gone.
    ended?.catch(() => undefined);
  }
}

async function* oneByOne<Row>(rows: AsyncIterable<Row>): AsyncGenerator<readonly Row[], void, undefined> {
  for await (const row of rows) yield [row];
}
