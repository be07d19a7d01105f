// The executor's side of one child request of `ctx.cluster`. It is sent through the agent to the coordinator as a
// series of asks: `begin`, then `more` for further rows, `news` for progress and log lines, and `leave` to cancel.

import type { Carrier, Trace } from '@muster/base';
import { badOptions, messageOf } from '@muster/base';
import type { ChildAnswer, ChildAsk, ChildBegin, ChildNotice, Inflow, SendOrder, ValueCodec } from '@muster/rexi';
import {
  Attachments,
  ClusterError,
  isObject,
  onAbort,
  onlyBytes,
  shown,
  withAttachments,
  withConversion,
  withInflows,
} from '@muster/rexi';
import { TransferPin, pinOf, handOver, repack, takeBack } from '@muster/store';
import { ByteStreams } from './byte-streams.ts';
import type { AskFrame } from './chunks.ts';
import { fetchPieces, fitsWhole, joinAsk, sendPieces, splitAsk } from './chunks.ts';

/**
 * Requests to the agent. With `ask`, the job waits and lends its slot to other jobs; with `ask-aside`, it does not
 * wait.
 */
export type AskOperation = 'ask' | 'ask-aside';

/** The functions of a job that its requests need. */
export interface ChildPort {
  readonly argsCodec: ValueCodec;
  /** For options and answers, which may contain many values. */
  readonly codec: ValueCodec;
  /** Whether `codec` reads the mark of sole keys. */
  readonly readsSole?: boolean;
  readonly holds: ChildBegin['holds'];
  /** The pins of the owned and borrowed objects in its open requests. They are closed at the job's end. */
  readonly escorts: Set<TransferPin>;
  /** Whether the coordinator has the capability `attachments`. */
  readonly attaches?: boolean;
  readonly sendOrder?: SendOrder;
  /** The byte streams of its requests. They are closed at the job's end. */
  readonly streams?: Set<ByteStreams>;
  ask(operation: AskOperation, payload: Uint8Array): Promise<Uint8Array>;
  /** Aborted when the job is aborted, so that its pending requests fail and it can end. */
  readonly ending: () => AbortSignal;
  /** Its requests go on after that, until the agent ends them. */
  readonly finishes?: boolean;
  /** Defaults for each request: the job's trace and remaining time. */
  readonly inherited: () => {
    readonly trace?: unknown;
    readonly carrier?: Carrier | undefined;
    readonly timeout?: number | undefined;
  };
  /** Aborted shortly before a drain kills the job. */
  drained?(): AbortSignal;
  /** `isQueued`: it is a queued job, or descends from one. `queued` returns its `ctx.queued`. */
  readonly job?: { readonly isQueued: boolean; readonly queued?: () => unknown };
}

export interface ChildReply {
  readonly head: ChildAnswer;
  readonly body: Uint8Array;
}

/** Options that only the job's own process can use. */
interface Callbacks {
  readonly [onCancel]?: (isDead: Promise<boolean>) => void;
  readonly signal?: AbortSignal;
  readonly explain?: true | ((plan: unknown) => void);
  readonly onProgress?: (value: unknown, part: unknown, from: unknown) => void;
  readonly onLog?: (line: unknown, part: unknown, from: unknown) => void;
}

export type Options = Readonly<Record<string, unknown>>;

/** The target of a request: the method and the job, or the handler of an actor. */
export type ChildTarget = Pick<ChildBegin, 'verb' | 'job' | 'actor'>;

/** Sends one request of `ctx.cluster` from a job to its agent, and receives the answers. */
export class ChildCall {
  readonly #port: ChildPort;
  readonly #target: ChildTarget;
  readonly #number: number;
  readonly #callbacks: Callbacks;
  #forget: (() => void) | undefined;
  #stop: ((error: ClusterError) => void) | undefined;
  /** A large answer is being fetched. Later answers wait for it, so that notices stay in order. */
  #fetching: Promise<unknown> | undefined;
  #pins: readonly TransferPin[] = [];
  #streams: ByteStreams | undefined;
  #isOver = false;

  constructor(port: ChildPort, number: number, target: ChildTarget, options: Options) {
    this.#port = port;
    this.#number = number;
    this.#target = target;
    this.#callbacks = options;
  }

  get job(): string {
    return this.#target.job;
  }

  /** Starts the request, and resolves with its first answer. @throws ClusterError, JobError */
  async begin(args: unknown, options: Options): Promise<ChildReply> {
    const { signal, explain, onProgress, onLog } = this.#callbacks;
    if (signal !== undefined && !(isObject(signal) && 'addEventListener' in signal))
      throw badOptions(`signal must be an AbortSignal; got ${shown(signal)}.`, { job: this.job });
    if (signal?.aborted === true) throw this.#cancelled(signal);
    const news = { progress: onProgress !== undefined, log: onLog !== undefined };
    const { trace, carrier, timeout } = this.#port.inherited();
    const own = options['timeout'];
    const said = plainOptions(this.job, { ...(trace !== undefined && { trace }), ...options });
    const left = typeof own === 'number' && timeout !== undefined ? Math.min(own, timeout) : (own ?? timeout);
    const attachments = this.#port.attaches === true ? new Attachments('streams') : undefined;
    const pack = (): Buffer => withAttachments(attachments, () => this.#port.argsCodec.pack(args, 'args'));
    const body = handOver(() => withConversion(true, pack));
    const begin: ChildBegin = {
      do: 'begin',
      request: this.#number,
      ...this.#target,
      options: { ...said, ...(left !== undefined && { timeout: left }) },
      news,
      explain: explain !== undefined,
      pieces: true,
      streams: attachments?.streams.length,
      // The answer of a quorum may have one reference twice.
      ...(this.#port.readsSole === true && 'result' in said && this.#target.verb !== 'quorum' && { sole: true }),
      holds: this.#port.holds,
      ...(carrier && { carrier: withOption(carrier, options['trace'] as Trace | undefined) }),
      ...(atClose in options && { atClose: options[atClose] as ChildBegin['atClose'] }),
      ...(keepsFiles in options && { keepsFiles: true }),
    };
    this.#endWith(signal, this.#port.ending());
    return this.#await(this.#start(begin, body, attachments));
  }

  /** Starts the request, and resolves with its value. Streams in that keep the request going. */
  async value(args: unknown, options: Options): Promise<unknown> {
    const { body } = await this.begin(args, options);
    const inflows: Inflow[] = [];
    const value = withInflows(inflows, () => this.#port.codec.unpack(body));
    if (inflows.length === 0) this.#closeStreams();
    else void this.#receive(inflows);
    return value;
  }

  async #receive(inflows: readonly Inflow[]): Promise<void> {
    const { signal } = this.#callbacks;
    const forget = signal && onAbort(signal, () => this.#closeStreams(this.#cancelled(signal)));
    await this.#openStreams().receive(inflows);
    forget?.();
    this.#closeStreams();
  }

  #sendStreams(streams: Attachments['streams'], begun: Promise<void>): void {
    this.#openStreams()
      .send(streams, begun)
      .catch((cause: unknown) => {
        if (this.#streams === undefined) return;
        const text = `A stream in the arguments has failed: ${messageOf(cause)}`;
        const error = new ClusterError('cancelled', text, { job: this.job, cause });
        this.#stop?.(error);
        this.#closeStreams(error);
      });
  }

  #openStreams(): ByteStreams {
    const { codec, streams } = this.#port;
    this.#streams ??= new ByteStreams(
      { codec, ask: (_, payload) => this.#port.ask('ask-aside', payload) },
      this.#number,
    );
    streams?.add(this.#streams);
    return this.#streams;
  }

  #closeStreams(error?: Error): void {
    const streams = this.#streams;
    if (streams === undefined) return;
    this.#streams = undefined;
    this.#port.streams?.delete(streams);
    streams.close(error ?? new ClusterError('closed', 'The request is over.', { job: this.job }));
    this.#send('ask-aside', { do: 'leave', request: this.#number }).catch(nothing);
  }

  async #start(begin: ChildBegin, packed: Uint8Array, attachments: Attachments | undefined): Promise<ChildReply> {
    const { codec, sendOrder } = this.#port;
    let head: Uint8Array = empty;
    let body = packed;
    let begun = nothing;
    if (attachments?.streams.length)
      this.#sendStreams(attachments.streams, new Promise((resolve) => (begun = resolve)));
    try {
      const carries = pinOf(body)?.texts;
      const pack = (): Buffer => codec.pack(carries === undefined ? begin : { ...begin, carries }, 'options');
      head = handOver(() => withConversion(true, () => withAttachments(attachments && onlyBytes, pack)));
      if ((pinOf(head) ?? pinOf(body)) !== undefined) this.#escort([head, body]);
      const reading = attachments?.isUnread === true ? attachments.fill(packed) : undefined;
      const read = reading?.then((filled) => {
        body = repack(packed, () => filled);
      });
      const turn = begin.actor === undefined || sendOrder === undefined ? read : sendOrder.after(read);
      if (turn !== undefined) await turn;
      this.#assertOpen();
      if (!fitsWhole({ head, body })) {
        await sendPieces(this.#aside, this.#number, head, codec);
        this.#assertOpen();
        head = codec.pack({ do: 'begin-pieces', request: this.#number } satisfies ChildAsk);
      }
    } catch (error) {
      for (const unsent of [head, body]) takeBack(unsent);
      throw error;
    }
    const answer = this.#exchange('ask', { head, body });
    begun();
    if (begin.news.progress || begin.news.log) void this.#receiveNotices();
    return answer;
  }

  /** @throws ClusterError `bad_options` if an owned or borrowed object would reach several jobs */
  #escort(messages: readonly object[]): void {
    const escorts = messages.flatMap((message) => pinOf(message) ?? []);
    TransferPin.assertSingle(escorts, this.job);
    this.#pins = escorts;
    for (const escort of escorts) {
      escort.open();
      this.#port.escorts.add(escort);
    }
  }

  more(): Promise<ChildReply> {
    return this.#await(this.#send('ask', { do: 'more', request: this.#number }));
  }

  /** The payload that asks the coordinator to wait for this request in place of the job. */
  get detachment(): Uint8Array {
    return joinAsk({
      head: this.#port.codec.pack({ do: 'detach', request: this.#number } satisfies ChildAsk),
      body: empty,
    });
  }

  /** Cancels the request. May be called twice. */
  cancel(): void {
    if (this.#isOver) return;
    this.#end();
    const tell = this.#callbacks[onCancel];
    const left = this.#send('ask-aside', { do: 'leave', request: this.#number, ...(tell && { awaitsEnd: true }) });
    this.#closeStreams();
    const isDead = left.then(({ head }) => head.is === 'left' && head.hasEnded === true).catch(() => false);
    tell?.(isDead);
  }

  async #await(answer: Promise<ChildReply>): Promise<ChildReply> {
    const stopped = new Promise<never>((_, reject) => (this.#stop = reject));
    try {
      const answered = await Promise.race([answer, stopped]);
      const { head } = answered;
      if ('notices' in head) for (const notice of head.notices ?? []) this.#notify(notice);
      if (this.#pins.length > 0 && head.is !== 'rows') this.#conclude(head);
      if (head.is === 'error') throw head.error;
      if (head.is !== 'rows') this.#finish(head);
      if (head.is === 'end') this.#closeStreams();
      return answered;
    } catch (error) {
      this.cancel();
      if (error instanceof Error) Error.captureStackTrace(error); // The stack then shows the caller.
      throw error;
    }
  }

  async #send(operation: AskOperation, ask: ChildAsk): Promise<ChildReply> {
    return this.#exchange(operation, { head: this.#port.codec.pack(ask), body: empty });
  }

  /** Returns the whole answer, however it travels. */
  async #exchange(operation: AskOperation, frame: AskFrame): Promise<ChildReply> {
    const reply = this.#read(splitAsk(await this.#port.ask(operation, joinAsk(frame))));
    if (this.#fetching !== undefined) await this.#fetching;
    if (reply.head.is !== 'large') return reply;
    const whole = fetchPieces(this.#aside, this.#number, reply.head);
    this.#fetching = whole.then(nothing, nothing);
    return this.#read(await whole);
  }

  /** Sends an ask without lending the job's slot. For pieces, which the coordinator answers at once. */
  readonly #aside = async (ask: ChildAsk, body: Uint8Array = empty): Promise<ChildReply> => {
    this.#assertOpen();
    const frame = joinAsk({ head: this.#port.codec.pack(ask), body });
    return this.#read(splitAsk(await this.#port.ask('ask-aside', frame)));
  };

  #assertOpen(): void {
    if (this.#isOver) throw new ClusterError('closed', 'The request is over.', { job: this.job });
  }

  #read({ head, body }: AskFrame): ChildReply {
    return { head: this.#port.codec.unpack(head) as ChildAnswer, body };
  }

  /** Of several parts, one may have got no job, so that its objects can be sent again. */
  #conclude(head: ChildAnswer): void {
    if (!verbsOfOneJob.has(this.#target.verb)) return;
    for (const escort of this.#pins) escort.concluded(head.is === 'error' ? (head.error as Error) : undefined);
  }

  #finish(head: ChildAnswer): void {
    this.#end();
    const { explain } = this.#callbacks;
    if ('plan' in head && head.plan !== undefined && typeof explain === 'function') explain(head.plan);
  }

  #end(): void {
    this.#isOver = true;
    this.#forget?.();
    for (const escort of this.#pins) if (this.#port.escorts.delete(escort)) escort.close();
  }

  /** A callback that throws cancels its request. */
  async #receiveNotices(): Promise<void> {
    try {
      for (let over = false; !over && !this.#isOver;) {
        const { head } = await this.#send('ask-aside', { do: 'news', request: this.#number });
        if (head.is !== 'news') return;
        over = head.over;
        for (const notice of head.notices ?? []) this.#notify(notice);
      }
    } catch (cause) {
      this.#stop?.(new ClusterError('cancelled', 'A callback of the caller threw an error.', { job: this.job, cause }));
    }
  }

  #notify({ of, value, part, from }: ChildNotice): void {
    const { onProgress, onLog } = this.#callbacks;
    (of === 'progress' ? onProgress : onLog)?.(value, part, from);
  }

  /** Cancels the request if its caller or its job is aborted. */
  #endWith(signal: AbortSignal | undefined, ending: AbortSignal): void {
    const stop = (by: AbortSignal, why?: string): (() => void) =>
      onAbort(by, () => this.#stop?.(this.#cancelled(by, why)));
    const forgets = [
      ...(this.#port.finishes === true ? [] : [stop(ending, 'The job that sent this request was aborted.')]),
      ...(signal === undefined ? [] : [stop(signal)]),
    ];
    this.#forget = () => {
      for (const forget of forgets) forget();
    };
  }

  #cancelled({ reason }: AbortSignal, why = 'The caller cancelled the request.'): ClusterError {
    return new ClusterError('cancelled', why, { job: this.job, cause: reason as unknown });
  }
}

/** The span in the option `trace` wins. Baggage travels all the same. */
function withOption(carrier: Carrier, trace: Trace | undefined): Carrier {
  const { traceparent, tracestate } = trace ?? {};
  return traceparent === undefined ? carrier : { ...carrier, traceparent, tracestate };
}

/** An option for the client of a catalog, which may be of another build. */
const atClose = Symbol.for('muster.atClose');

/** An option for the engine of a run, which may be of another build. It is told whether the jobs of a cancelled request have ended. */
const onCancel = Symbol.for('muster.onCancel');

/** The option of a statement's requests for `ChildBegin.keepsFiles`. */
const keepsFiles = Symbol.for('muster.keepsFiles');
const empty = new Uint8Array(0);
const nothing = (): void => undefined;
const verbsOfOneJob: ReadonlySet<string> = new Set(['call', 'hedged', 'stream', 'actor.call', 'actor.stream']);
const callbacks: ReadonlySet<string> = new Set(['signal', 'explain', 'onProgress', 'onLog']);

/**
 * The options that the coordinator gets. @throws ClusterError `bad_options` for a function among them, because the
 * coordinator cannot call it.
 */
function plainOptions(job: string, options: Options, within = ''): Options {
  const entries = Object.entries(options).filter(
    ([name, value]) => value !== undefined && !callbacks.has(within + name),
  );
  for (const [name, value] of entries) {
    if (typeof value === 'function')
      throw badOptions(
        `${within}${name} is a function, which the coordinator cannot call from inside a job; use the name of a field, or process the rows in the job.`,
        { job },
      );
    if (name === 'merge' || name === 'combine') plainOptions(job, value as Options, `${name}.`);
  }
  return Object.fromEntries(entries);
}
