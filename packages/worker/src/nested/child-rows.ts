// The row streams that a job gets from `ctx.cluster`, e.g. from `stream` or `scatter`.

import type { RowSource, ValueCodec } from '@muster/rexi';
import { RowReader } from '@muster/rexi';
import type { ChildReply, ChildCall, Options } from './child-call.ts';

/** The rows of a job's request, fetched while they are read. */
export class ChildRows implements RowSource<unknown> {
  readonly #call: ChildCall;
  readonly #codec: ValueCodec;
  /** The first answer. It is requested at once, because requests start when they are created. */
  #first: Promise<ChildReply> | undefined;
  #over = false;
  missing: readonly unknown[] = [];
  stats: unknown = {};
  plan: unknown;

  constructor(call: ChildCall, codec: ValueCodec, args: unknown, options: Options) {
    this.#call = call;
    this.#codec = codec;
    this.#first = call.begin(args, options);
    this.#first.catch(() => undefined); // The reader gets the error.
  }

  get job(): string {
    return this.#call.job;
  }

  async pull(): Promise<readonly unknown[] | undefined> {
    if (this.#over) return undefined;
    const answered = await this.#next().catch((error: unknown) => {
      if (!this.#over) throw error;
    });
    if (answered === undefined) return undefined; // The stream was closed meanwhile.
    const { head, body } = answered;
    if (head.is === 'rows') return this.#codec.unpackRows(body, head.count);
    this.#over = true;
    if (head.is === 'end')
      ({ missing: this.missing, stats: this.stats, plan: this.plan } = { plan: undefined, ...head });
    return undefined;
  }

  end(): void {
    this.#over = true;
    this.#call.cancel();
  }

  #next(): Promise<ChildReply> {
    const first = this.#first;
    this.#first = undefined;
    return first ?? this.#call.more();
  }
}

/** The stream of a job's request. Unlike other streams, it has no bookmark. */
export class ChildStream extends RowReader<unknown> {
  readonly #rows: ChildRows;

  constructor(rows: ChildRows) {
    super(rows);
    this.#rows = rows;
  }

  /** Statistics of the request, available at the end of the stream. */
  get stats(): unknown {
    return this.#rows.stats;
  }

  get plan(): unknown {
    return this.#rows.plan;
  }

  get missing(): readonly unknown[] {
    return this.#rows.missing;
  }

  get bookmark(): undefined {
    return undefined;
  }

  pageToken(): undefined {
    return undefined;
  }
}
