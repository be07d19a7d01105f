// Runs one request that a job has made through `ctx.cluster`, and turns its value, rows or error into answers.
import { ClusterError } from '@muster/base';
import type { ChildAnswer, ChildBegin, ChildNotice, RowReader, ValueCodec } from '@muster/rexi';
import { Attachments, childVerbs, Inflow, onlyBytes, Outflow, withAttachments, withConversion } from '@muster/rexi';
import { forwardHolds, isObjectRef } from '@muster/store';
import type { NoticeSource, RequestOptions } from '../contract/options.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import { ChildArgs } from '../request/request-spec.ts';
import type { RowStream } from '../request/row-stream.ts';
import type { ChildReply, JobStreams } from '../session/job-streams.ts';
import type { ClusterNode } from '../session/node.ts';
import { ChildNotices } from './child-notices.ts';
import { ChildRows } from './child-rows.ts';
import type { Descendants } from './descendants.ts';

/** Runs the request with the coordinator's own methods. */
export type StartRequest = (begin: ChildBegin, args: ChildArgs, options: RequestOptions) => unknown;

/** A stream of groups has nothing but its rows. */
type Rows = RowReader<unknown> & Partial<Pick<RowStream<unknown>, 'missing' | 'stats'>>;

export interface Casts {
  readonly node: ClusterNode;
  readonly session: number;
  readonly counters: readonly number[];
}

/** One request of a job, from its start until its last answer or its cancellation. */
export class ChildRequest {
  readonly target: Pick<ChildBegin, 'job' | 'actor'>;
  /** The jobs that were cast for it, including those that have ended. */
  readonly casts: Casts[] = [];
  /**
   * The number of the job's current wait for a value or rows. Later waits have higher numbers. Undefined: it does not
   * wait.
   */
  wait: number | undefined;
  readonly #codec: ValueCodec;
  /** Returns its byte streams, which are made on first use. Undefined: the job knows no attachments. */
  readonly #streams: (() => JobStreams) | undefined;
  readonly #cancelling: AbortController = new AbortController();
  #stream: Rows | undefined;
  #rows: ChildRows | undefined;
  #plan: RequestPlan | undefined;
  readonly #notices: ChildNotices = new ChildNotices();
  #wake: (() => void) | undefined;
  #failure: ClusterError | undefined;
  over = false;

  constructor({ job, actor }: ChildBegin, codec: ValueCodec, streams?: () => JobStreams) {
    this.#streams = streams;
    this.target = { job, actor };
    this.#codec = codec;
  }

  /** Starts the request once `ready` has resolved, and returns its value or its first rows. */
  async begin(
    begin: ChildBegin,
    packed: Uint8Array,
    run: StartRequest,
    descendants?: Descendants,
    ready?: Promise<void>,
  ): Promise<ChildReply> {
    try {
      if (begin.carries !== undefined) forwardHolds(packed, begin.carries);
      // The job writes to them before this request has begun.
      const given = Array.from({ length: begin.streams ?? 0 }, () => new Inflow(false));
      if (given.length > 0) this.#streams?.().inflows.push(...given);
      if (ready !== undefined) {
        await ready;
        this.#cancelling.signal.throwIfAborted();
      }
      const args = new ChildArgs(
        packed,
        descendants !== undefined,
        (node, counters) => {
          this.casts.push({ node, session: node.session.number, counters });
          descendants?.add(node, counters);
        },
        begin.carrier,
      );
      args.streams = given.map(({ stream }) => stream);
      const made = run(begin, args, this.#optionsOf(begin));
      if (childVerbs[begin.verb] === 'rows') {
        this.#stream = made as Rows;
        this.#rows = new ChildRows(this.#stream.batches(), this.#codec, this.#streams && onlyBytes);
        return await this.#next(this.#stream, this.#rows);
      }
      const value = await made;
      const attachments = this.#streams && new Attachments('streams');
      let body = withConversion(true, () => withAttachments(attachments, () => this.#codec.pack(value, 'result')));
      if (attachments?.streams.length) this.#passOn(attachments.streams);
      if (attachments?.isUnread === true) body = await attachments.fill(body, this.#codec.limits.bytes);
      this.#end();
      return this.#reply({ is: 'value', plan: this.#plan }, body);
    } catch (error) {
      this.#letExpire(begin.options['parts']);
      return this.#failed(error);
    }
  }

  #passOn(returned: Attachments['streams']): void {
    const outflows = returned.map((stream) => new Outflow(stream));
    const streams = this.over ? undefined : this.#streams?.();
    if (streams !== undefined) streams.outflows = outflows;
    else for (const outflow of outflows) outflow.release();
  }

  async more(): Promise<ChildReply> {
    try {
      if (this.#stream === undefined || this.#rows === undefined)
        throw new ClusterError('closed', 'The request is over.');
      return await this.#next(this.#stream, this.#rows);
    } catch (error) {
      return this.#failed(error);
    }
  }

  /** Returns the notices of the request's jobs, as soon as there are any or the request is over. */
  async news(): Promise<ChildReply> {
    if (this.#notices.isEmpty && !this.over) await new Promise<void>((resolve) => (this.#wake = resolve));
    return this.#reply({ is: 'news', over: this.over });
  }

  /** Cancels the request and kills its jobs. */
  cancel(why: string): void {
    this.#cancelling.abort(new ClusterError('cancelled', why));
    void this.#stream?.return();
    for (const row of this.#rows?.drop() ?? []) this.#letExpire(row);
    this.#end();
  }

  /** Ends the request, for which the job waits, with this error. */
  fail(error: ClusterError): void {
    this.#failure = error;
    this.wait = undefined;
    this.#cancelling.abort(error);
  }

  async #next(stream: Rows, rows: ChildRows): Promise<ChildReply> {
    const next = await rows.next();
    if (next !== undefined) return this.#reply({ is: 'rows', count: next.count }, next.batch);
    this.#end();
    return this.#reply({ is: 'end', missing: stream.missing ?? [], stats: { ...stream.stats }, plan: this.#plan });
  }

  /**
   * Stops renewing the owned and borrowed objects in a value that was decoded only to be passed on. Encoding it does
   * that.
   */
  #letExpire(value: unknown): void {
    if (isObjectRef(value)) return; // To read its key would keep its object.
    try {
      this.#codec.snapshot(value);
    } catch {
      // It could not have been passed on either.
    }
  }

  #failed(error: unknown): ChildReply {
    this.cancel('The request has failed.');
    return this.#reply({ is: 'error', error: this.#failure ?? error });
  }

  /** Adds the waiting notices to an answer, so that they arrive in order. */
  #reply(head: ChildAnswer, body?: Uint8Array): ChildReply {
    const notices = this.#notices.take();
    return { head: notices.length === 0 ? head : { ...head, notices }, ...(body && { body }) };
  }

  #end(): void {
    this.over = true;
    this.#wakeReader();
  }

  #optionsOf({ options, news, explain }: ChildBegin): RequestOptions {
    const listener =
      (of: ChildNotice['of']) =>
      (value: unknown, part: ChildNotice['part'], from: NoticeSource): void => {
        this.#notices.add({ of, value, part, from });
        this.#wakeReader();
      };
    return {
      ...options,
      signal: this.#cancelling.signal,
      ...(news.progress && { onProgress: listener('progress') }),
      ...(news.log && { onLog: listener('log') }),
      ...(explain && { explain: (plan: RequestPlan) => void (this.#plan = plan) }),
    };
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}
