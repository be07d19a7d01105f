// The receiving end of one cast: `Attempt` buffers the rows or value that a node sends for a part, and does the
// stream's flow control. Its state goes from `cast` through `ready` and `started` to `complete` or `failed`.
import type { CallerContext, Clock, ErrorContext, Timer, Trace } from '@muster/base';
import { ClusterError, duringDeployment, ProtocolError } from '@muster/base';
import type { Constants, Exit, FrameMemory, Rows, ValueCodec } from '@muster/rexi';
import { CloseCode, largeMemory, shownJobs } from '@muster/rexi';
import { failpoint } from '#failpoint';
import type { NoticeSource } from '../contract/options.ts';
import type { Window, WindowBudget } from '../limits/window-budget.ts';
import { WindowDemand } from '../limits/window-demand.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { CastHandler, FreeCast } from '../session/casts.ts';
import { JobStreams } from '../session/job-streams.ts';
import type { ClusterNode } from '../session/node.ts';
import type { ReleasePin } from '../session/release-pin.ts';
import { acking } from './acking.ts';
import { exitError } from './exit-error.ts';
import { returnedRowsFault } from './returned-rows.ts';

/** A batch of rows that waits to be read. */
interface Batch {
  /** Empty if it has `rows`. */
  readonly bytes: Uint8Array;
  /** Its rows, if they were decoded when it arrived. */
  readonly rows: unknown[] | undefined;
  readonly size: number;
  readonly count: number;
  /** It is the value of a function, not a batch of rows. */
  readonly single: boolean;
}

/** A reader counts as keeping up while fewer batches than this wait for it, since as many can arrive at once. */
const maxAtOnce = 5;

/** Returns a wider window if the budget allows it. `needed`: the one without which the node would wait for acks. */
type Wider = (needed: Window | undefined) => Window | undefined;

const nothing = { count: 0, size: 0 };
const none: Batch[] = [];
const noBytes = new Uint8Array(0);
const closed: Window = { rows: 0, bytes: 0 };
const noWider: Wider = () => undefined;

/** A part as its attempts see it. */
interface TriedPart {
  readonly spec: PartSpec;
}

export interface AttemptEvents<P extends TriedPart> {
  /** The attempt is ready to start, or its value has arrived. */
  ready(attempt: Attempt<P>): void;
  /** Rows have arrived, or the attempt is complete. */
  changed(attempt: Attempt<P>): void;
  /** The stream goes on, but has no row to read. */
  ranDry?(attempt: Attempt<P>): void;
  /** Whether the rows of the failed attempt are still delivered. Then the receiver reports the failure after them. */
  outlasts(attempt: Attempt<P>, error: ClusterError): boolean;
  failed(attempt: Attempt<P>, error: ClusterError): void;
  progress(attempt: Attempt<P>, value: unknown): void;
  log(attempt: Attempt<P>, value: unknown): void;
}

/** The state that all attempts of a request share. There may be thousands of them. */
export interface AttemptOptions<P extends TriedPart> {
  readonly job: string;
  readonly codec: ValueCodec;
  readonly constants: Constants;
  /** Holds batches until they are read. Nothing of them is kept then: the codec copies binaries. */
  readonly batches: FrameMemory;
  /** Counts bytes that wait to be read. */
  readonly memory: Pick<WindowBudget, 'arrived' | 'left'>;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** The printable reference of a counter. */
  readonly ref: (counter: number) => string;
  /** The trace of the cast of a counter. */
  readonly trace: (counter: number, part: P) => Trace | undefined;
  readonly httpErrors?: boolean | undefined;
  readonly context?: CallerContext | undefined;
  readonly leadsToNested?: boolean | undefined;
  readonly pin?: ReleasePin | undefined;
  readonly streams?: (() => JobStreams) | undefined;
  readonly areAllUp: () => boolean;
  readonly events: AttemptEvents<P>;
  readonly onReturn?: ((packed: Uint8Array) => void) | undefined;
}

/**
 * One attempt of a part, at one node. It keeps batches packed until they are read, grants credit for consumed rows, and checks that
 * rows arrive in order, once, and without a gap.
 */
export class Attempt<P extends TriedPart> implements CastHandler {
  /** The part that it tries. */
  readonly part: P;
  readonly node: ClusterNode;
  readonly ordinal: number;
  readonly #options: AttemptOptions<P>;
  #batches: Batch[] = none;
  counter = 0;
  /** The release on which its job runs. */
  release: string | undefined;
  state: 'cast' | 'ready' | 'started' | 'complete' | 'failed' | 'over' = 'cast';
  /** Its error, while earlier rows are still read. */
  failure: ClusterError | undefined;
  /** When it was cast. */
  readonly castAt: number;
  /** When its last message arrived. */
  heard: number;
  /** Rows that have arrived. */
  received = 0;
  #receivedBytes = 0;
  #readRows = 0;
  #readBytes = 0;
  #lastRead: { readonly count: number; readonly size: number } = nothing;
  /** The batch that was read last. */
  lastBatch: { readonly bytes: Uint8Array; readonly count: number } | undefined;
  /** Whether it was stopped to free an executor. Its rows count, but the part may have more. */
  wasStopped = false;
  /** Whether `lastBatch` is kept. */
  keeps = false;
  #acked: Window = closed;
  #ackedAt: number;
  /** The ack that waits for more rows. */
  #delayed: { totals: Window; readonly timer: Timer } | undefined;
  #window: Window = closed;
  #demand: WindowDemand | undefined;
  /** Whether its reader has outgrown a window. Many batches then wait only while it pauses for the event loop. */
  #isQuick = false;
  #wider: Wider = noWider;

  /** `now`: when it is cast. */
  constructor(
    options: AttemptOptions<P>,
    { part, node, ordinal }: Pick<Attempt<P>, 'part' | 'node' | 'ordinal'>,
    now: number = options.clock.now(),
  ) {
    this.#options = options;
    this.part = part;
    this.node = node;
    this.release = node.release;
    this.ordinal = ordinal;
    this.castAt = this.heard = this.#ackedAt = now;
  }

  get context(): CallerContext | undefined {
    return this.#options.context;
  }

  get pin(): ReleasePin | undefined {
    return this.#options.pin;
  }

  get leadsToNested(): boolean | undefined {
    return this.#options.leadsToNested;
  }

  streams(): JobStreams {
    return this.#options.streams?.() ?? new JobStreams(this.#options.codec);
  }

  get free(): FreeCast {
    return { job: this.#options.job, part: this.part.spec };
  }

  /** The source of its progress and log values. */
  get origin(): NoticeSource {
    const { ref, trace } = this.#options;
    return { ref: ref(this.counter), node: this.node.name, trace: trace(this.counter, this.part) };
  }

  /** Everything has arrived and was read. */
  get exhausted(): boolean {
    return this.state === 'complete' && this.#batches.length === 0;
  }

  get hasRows(): boolean {
    return this.#batches.length > 0;
  }

  /** Whether the job is out of credit, or may be with its next row. */
  get isAhead(): boolean {
    const { rows, bytes } = this.#window;
    return this.received - this.#acked.rows >= rows || 2 * (this.#receivedBytes - this.#acked.bytes) >= bytes;
  }

  /** The rows of the next batch. Most are decoded only now, since nobody may ever read them. */
  read(): unknown[] | undefined {
    const batch = this.#batches.shift();
    if (batch === undefined) return undefined;
    const { codec, memory } = this.#options;
    memory.left(batch.size);
    if (this.state === 'started' && !this.hasRows) this.#options.events.ranDry?.(this);
    const rows = batch.single
      ? [codec.large().unpack(batch.bytes)]
      : (batch.rows ?? codec.unpackRows(batch.bytes, batch.count));
    this.#readRows += batch.count;
    this.#readBytes += batch.size;
    if (!batch.single) this.#lastRead = { count: batch.count, size: batch.size };
    if (this.keeps) this.lastBatch = batch;
    else if (batch.single) largeMemory.release(batch.bytes);
    else this.#options.batches.release(batch.bytes);
    return rows;
  }

  /** Grants the first window, which starts the job's work. Each ack asks `wider` for a larger one. */
  start(window: Window, wider: Wider = noWider): void {
    failpoint('before-start');
    this.state = 'started';
    this.#window = window;
    this.#wider = wider;
    this.heard = this.#ackedAt = this.#options.clock.now(); // It may have been ready for a while.
    this.#demand = new WindowDemand(this.heard);
    this.#options.events.ranDry?.(this);
    this.node.session.send({ type: 'stream-start', counter: this.counter, ...window });
    failpoint('after-start');
  }

  /** The caller has consumed the rows that were read. `holding`: except the last batch. */
  consumed(holding: boolean): void {
    if (this.state !== 'started') return;
    // A job without credit could not send, so its silence does not count.
    if (!holding) this.#hear();
    const { count, size } = holding ? this.#lastRead : nothing;
    const rows = this.#readRows - count;
    const bytes = this.#readBytes - size;
    const unacked = { rows: rows - this.#acked.rows, bytes: bytes - this.#acked.bytes };
    if (!acking.isDue(unacked, this.#window, !holding && !this.hasRows)) return;
    if (acking.mayWait(unacked, this.#window, this.#lastRead)) this.#grantLater({ rows, bytes });
    else this.#grant({ rows, bytes });
  }

  /** Tells the node that a slow caller is still there. Grants nothing. */
  stillWanted(): void {
    const due = this.#ackedAt + this.#options.constants.stillWanted;
    if (this.state === 'started' && this.#options.clock.now() >= due) this.#ack(this.#acked);
  }

  /** Drops all rows that have arrived. */
  discard(): void {
    this.state = 'over';
    const { batches, memory } = this.#options;
    for (const { bytes, size, single } of this.#batches.splice(0)) {
      memory.left(size);
      if (single) this.node.session.discard(bytes);
      else batches.release(bytes);
    }
  }

  runsOn(release: string | undefined): void {
    this.release = release;
  }

  init(): void {
    this.#hear();
    failpoint('after-init');
    this.state = 'ready';
    this.#options.events.ready(this);
  }

  rows({ first, count, batch }: Rows): void {
    if (this.state !== 'started' || first !== this.received || count < 1) {
      throw new ProtocolError(CloseCode.badState, `The peer sent row ${first} where ${this.received} was next.`);
    }
    this.#checkWindow(count, batch.length);
    this.#hear();
    this.#demand?.arrived(this.heard);
    this.received += count;
    this.#receivedBytes += batch.length;
    this.#keep(this.#own(batch, count));
    failpoint('mid-stream');
    this.#options.events.changed(this);
  }

  value(value: Uint8Array): void {
    this.#hear();
    this.received = 1;
    this.#keep({ bytes: value, rows: undefined, size: value.length, count: 1, single: true });
    this.#options.events.ready(this);
    this.#complete();
  }

  last(rows: number, value?: Uint8Array): void {
    if (rows !== this.received) {
      throw new ProtocolError(CloseCode.badState, `The peer ended after ${rows} rows, of which ${this.received} came.`);
    }
    const { onReturn, codec } = this.#options;
    if (value !== undefined && onReturn !== undefined) onReturn(value);
    else if (value?.length) {
      const fault = returnedRowsFault(codec.large().unpack(value), rows);
      if (fault !== undefined) return this.#failed(new ClusterError('bad_options', fault, this.#about()));
    }
    this.#complete();
  }

  exit(exit: Exit): void {
    const told = this.#options.areAllUp() ? exit : duringDeployment(exit);
    const known = exit.code === 'unknown_job' ? shownJobs(this.node.jobs.keys()) : [];
    const { codec, httpErrors } = this.#options;
    this.#failed(exitError(told, this.#about(), { codec, known, httpErrors }));
  }

  down(error: ClusterError): void {
    this.#failed(new ClusterError(error.code, error.text, { ...this.#about(), cause: error }));
  }

  ping(): void {
    this.#hear();
  }

  progress(value: Uint8Array): void {
    this.#hear();
    this.#options.events.progress(this, this.#options.codec.unpack(value));
  }

  log(value: Uint8Array): void {
    this.#options.events.log(this, this.#options.codec.unpack(value));
  }

  /**
   * Takes a batch out of the link's buffer, which is reused. Large rows are decoded at once, which saves a second copy.
   */
  #own(borrowed: Uint8Array, count: number): Batch {
    const { codec, batches, constants } = this.#options;
    const size = borrowed.length;
    const isReadSoon = !this.keeps && (this.#isQuick || this.#batches.length < maxAtOnce);
    const rows = isReadSoon && 2 * size >= constants.frame ? codec.unpackFewRows(borrowed, count) : undefined;
    const bytes = rows !== undefined ? noBytes : largeMemory.hold(borrowed) ? borrowed : batches.copy([borrowed], size);
    return { bytes, rows, size, count, single: false };
  }

  #keep(batch: Batch): void {
    // Most attempts have one batch. A growing list would reserve room for many.
    if (this.#batches.length === 0) this.#batches = listOf(batch);
    else this.#batches.push(batch);
    this.#options.memory.arrived(batch.size);
  }

  #complete(): void {
    this.state = 'complete';
    this.#options.events.changed(this);
  }

  #failed(error: ClusterError): void {
    if (this.state === 'started' && this.#options.events.outlasts(this, error)) {
      this.state = 'failed';
      this.failure = error;
      return;
    }
    this.discard();
    this.#options.events.failed(this, error);
  }

  #grant(totals: Window): void {
    this.#delayed?.timer.cancel();
    this.#delayed = undefined;
    if (this.state !== 'started') return;
    this.#widen(totals);
    this.#ack(totals);
  }

  #grantLater(totals: Window): void {
    if (this.#delayed !== undefined) return void (this.#delayed.totals = totals);
    const delayed = { totals, timer: this.#options.clock.after(acking.delay, () => this.#grant(delayed.totals)) };
    this.#delayed = delayed;
  }

  /** Sent before the ack, so that the node applies both together. */
  #widen(read: Window): void {
    const { rows, bytes } = this.#window;
    const wider = this.#wider(this.#demand?.after(read, this.#window, this.#options.clock.now()));
    if (wider === undefined || (wider.rows <= rows && wider.bytes <= bytes)) return;
    this.#window = wider;
    this.#isQuick = true;
    this.node.session.send({ type: 'stream-start', counter: this.counter, ...wider });
  }

  #ack(totals: { readonly rows: number; readonly bytes: number }): void {
    this.#acked = totals;
    this.#ackedAt = this.#options.clock.now();
    this.node.session.send({ type: 'ack', counter: this.counter, ...this.#acked });
  }

  #checkWindow(count: number, bytes: number): void {
    const rows = this.received + count - this.#acked.rows;
    const open = this.#receivedBytes + bytes - this.#acked.bytes;
    if (rows > this.#window.rows || (open > this.#window.bytes && rows > 1)) {
      throw new ProtocolError(CloseCode.badState, `The peer sent ${rows} rows into a window of ${this.#window.rows}.`);
    }
  }

  #hear(): void {
    this.heard = this.#options.clock.now();
  }

  #about(): ErrorContext {
    return { job: this.#options.job, shard: this.part.spec.shard, release: this.release, ...this.origin };
  }
}

/**
 * Creates an array without a literal, to avoid V8's pretenuring. Once many arrays from one literal have survived, as in
 * a wide scatter, V8 allocates all later ones in the old generation. If those point to their request, every request
 * outlives its end until a full collection, and the coordinator needs twice the processor time from then on. Instances
 * of classes are safe too.
 */
export function listOf<T>(...items: T[]): T[] {
  return items;
}
