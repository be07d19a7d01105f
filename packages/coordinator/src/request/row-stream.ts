import type { RowSource } from '@muster/rexi';
import { RowReader } from '@muster/rexi';
import type { Bookmark, MissingPart } from '../contract/results.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { GatherStats } from './request-spec.ts';
import { givesRows } from './exit-error.ts';
import type { BookmarkContext } from './kept-bookmark.ts';
import { tokenOf } from './kept-bookmark.ts';
import type { Request } from './request.ts';

/**
 * The rows of a request. They can be read once: with `for await`, in batches, or all at once. Leaving the loop kills
 * the remaining jobs, whether by `break`, an error, an abort or the end of an `await using` scope. A second read throws
 * `bad_options`, because it would find no rows and look like an empty result.
 */
export class RowStream<Row> extends RowReader<Row> {
  readonly #source: RestartableRequest<Row>;
  readonly #context: BookmarkContext | undefined;
  /** The position before the rows of a `toArray` that has failed. */
  #rewound: Bookmark | undefined;

  /** Made by the cluster handle. `again`: the same request for rows, if the job turns out to give some. */
  constructor(request: Request<Row>, again?: () => Request<Row>, keeper?: BookmarkContext) {
    const source = new RestartableRequest(request, again);
    super(source);
    this.#source = source;
    this.#context = keeper;
  }

  /** Counters of the request so far. */
  get stats(): Readonly<GatherStats> {
    return this.#source.request.stats;
  }

  /** The plan of the request so far, with `explain`. */
  get plan(): RequestPlan | undefined {
    return this.#source.request.plan;
  }

  /** Parts without an answer, with `partial`. Complete when the stream has ended. */
  get missing(): readonly MissingPart[] {
    return this.#source.request.missing;
  }

  /**
   * The position after the rows that were read so far. Pass it as `startAfter` to a later request; this also works
   * after an error. It is plain data. Undefined: the job is not declared `resumable`, or no node was reached yet for the first page.
   */
  get bookmark(): Bookmark | undefined {
    return this.#rewound ?? this.#source.request.bookmark(this.unread);
  }

  /** Returns all rows. If it fails, none of them counts as read for the bookmark. */
  override async toArray(): Promise<Row[]> {
    const before = this.stats.delivered > 0 ? this.bookmark : undefined;
    try {
      return await super.toArray();
    } catch (error) {
      this.#rewound = before ?? this.#source.request.firstBookmark();
      throw error;
    }
  }

  /**
   * The bookmark as a string for a URL, which `startAfter` takes too. It is encrypted with a secret of the cluster, so
   * it shows no rows, and is refused if it was changed. With `fields` it is shorter: jobs then find only those in
   * `ctx.startAfter`. The token of a `unique` merge keeps the fields of `by`, and `fields` besides. No token expires,
   * or is tied to a user or to arguments. Undefined: there is no bookmark, or a `unique` merge had no rows left.
   * @example
   * const next = `/events?page=${rows.pageToken(['time', 'id'])}`;
   */
  pageToken(fields?: readonly string[]): string | undefined {
    const { isEmpty, spec } = this.#source.request;
    if (isEmpty && spec.merge?.isUnique === true) return undefined;
    const { bookmark } = this;
    return bookmark && this.#context && tokenOf(bookmark, fields, this.#source.job, this.#context, spec.merge?.merge);
  }
}

/**
 * A scattered request for a job that may return either a value or rows. It first asks for a value. If the job turns out
 * to yield rows, it restarts as a request for rows. The job has computed nothing by then.
 */
class RestartableRequest<Row> implements RowSource<Row> {
  request: Request<Row>;
  #again: (() => Request<Row>) | undefined;

  constructor(request: Request<Row>, again?: () => Request<Row>) {
    this.request = request;
    this.#again = again;
  }

  get job(): string {
    return this.request.spec.job;
  }

  async pull(): Promise<readonly Row[] | undefined> {
    try {
      return await this.request.pull();
    } catch (error) {
      const again = this.#again;
      this.#again = undefined;
      if (again === undefined || !givesRows(error)) throw error;
      this.request = again();
      return this.request.pull();
    }
  }

  end(unread?: readonly Row[]): void {
    this.#again = undefined;
    this.request.end(unread);
  }
}
