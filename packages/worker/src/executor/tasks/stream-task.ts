import type { ShuffleCommand, Timer } from '@muster/rexi';
import { handOver } from '@muster/store';
import { onlyBytes, withAttachments, withConversion } from '@muster/rexi';
import type { Failure, Totals } from '../../contract/executor.ts';
import { inBlocks } from '../../job/handing-over.ts';
import type { Thrown } from './failure.ts';
import { described, failure, notSerializable, thrown } from './failure.ts';
import { StreamCredit } from './stream-credit.ts';
import { RowBuffer } from './row-buffer.ts';
import type { RunOptions } from '../host.ts';
import { RunningTask } from './running-task.ts';
import type * as Shuffling from './shuffle.ts';

/** How long single rows wait for more while the consumer is busy, in ms. */
const maxWaitMs = 2;

/** This many full batches share one write, which wakes agent and coordinator. More would not fit into the socket. */
const batchesPerTick = 3;

/** Loaded on demand: few executors need this code, and it would add nearly half to what all of them load. */
const loadShuffling = async (): Promise<typeof Shuffling> => import('./shuffle.ts');
let shuffling: Promise<typeof Shuffling> | undefined;

/** How a stream ends after all of its rows were sent. */
type End = { readonly result: unknown } | { readonly failure: Failure | Thrown };

/**
 * Runs a job that yields rows. Rows are computed one by one while there is credit, packed when they are yielded, and
 * sent in batches: at the end of the tick if the consumer is waiting, otherwise when a batch is full or after a short
 * delay. A generator that never awaits is paused after at most three full batches, and after some milliseconds.
 *
 *     (start) ──> pulling ──row──> held ──batch──> sent        without credit: parked until there is more
 *                    └─return, throw──> last, failed: after all rows were sent
 */
export class StreamTask extends RunningTask {
  readonly #flow: StreamCredit = new StreamCredit();
  readonly #rows: RowBuffer;
  #generator: AsyncGenerator | undefined;
  /** The argument of `next()`. */
  #wanted: typeof inBlocks | undefined;
  /** Whether a call of `next()` is running. */
  #pending = false;
  /** Undefined: there may be more rows. */
  #end: End | undefined;
  /** Whether its end is being sent. */
  #concluded = false;
  /** Whether the end of this tick will send waiting rows. */
  #isTickScheduled = false;
  #waitTimer: Timer | undefined;
  #onCredit: (() => void) | undefined;
  /** When the last batch was sent. */
  #sentAt = -Infinity;
  /** Batches since the last pause that were sent because the next row did not fit into them. */
  #fullBatches = 0;

  constructor(order: RunOptions) {
    super(order);
    this.#rows = new RowBuffer(order.host.codec);
  }

  /** Whether it waits only for its reader. */
  get isAhead(): boolean {
    return this.state === 'open' && this.#generator !== undefined && !this.#pending && !this.#mayPull();
  }

  /** Nothing is computed before the start. */
  begin(): void {}

  start(window: Totals): void {
    if (this.state !== 'open') return;
    this.#flow.open(window);
    if (this.#generator !== undefined) return; // The window is larger from the next credit on.
    this.host.inside(this, () => {
      try {
        const { shuffle, takesBlocks } = this.context;
        if (takesBlocks) this.#wanted = inBlocks;
        this.#generator = shuffle === undefined ? this.#run() : this.#shuffle(shuffle);
      } catch (error) {
        return this.#onError(error); // a default value of its parameters
      }
      this.#pull();
    });
  }

  #run(): AsyncGenerator {
    return this.job.run(this.args, this.context) as AsyncGenerator;
  }

  async *#shuffle(order: ShuffleCommand): AsyncGenerator {
    const loaded = await (shuffling ??= loadShuffling()).catch((error: unknown) => this.#lacksShuffling(error));
    if (loaded === undefined) return;
    const { partitioned, reduced } = loaded;
    if (order.do === 'reduce') return yield* reduced(this, order);
    const { keys, returned } = yield* partitioned(this, this.#run(), order.blocks === true);
    // Until the caller has read the keys, it could not drop the objects. So they stay the job's, and go with it.
    while (this.state === 'open' && this.#flow.held + this.#flow.unacked > 0)
      await new Promise<void>((resolve) => (this.#onCredit = resolve));
    this.keepObjects(keys);
    return returned;
  }

  /** The installed files were removed or replaced. The next executor starts from those that the node has kept. */
  #lacksShuffling(error: unknown): undefined {
    const why = `the code for groups cannot be loaded: ${described(error).message}`;
    this.host.spoil(why);
    this.fail(failure('executor_lost', `The executor is replaced, because ${why}`));
  }

  /** @throws RangeError for rows that were never sent. */
  credit(acked: Totals): void {
    const isStuck = !this.#mayPull();
    this.#flow.credit(acked);
    this.#onCredit?.();
    if (this.#generator === undefined || this.state !== 'open') return;
    // Waiting rows keep waiting, unless the job waits too.
    if ((isStuck && this.#flow.unacked === 0) || !this.#isScheduled) this.#flush();
    this.#continuePulling();
  }

  override lose(lost: Failure): void {
    super.lose(this.#end !== undefined && 'failure' in this.#end ? this.#end.failure : lost);
  }

  /** Rows that were yielded before an error are sent before it, possibly after more credit has arrived. */
  protected override fail(failure: Failure | Thrown): void {
    if (this.state !== 'open' || this.#concluded) return super.fail(failure);
    // The first error counts. An error after the return, while rows are still waiting, replaces the value.
    if (this.#end === undefined || 'result' in this.#end) this.#end = { failure };
    this.#pull();
  }

  protected unwind(): void {
    this.#onCredit?.();
    if (this.state === 'open') return this.#endGenerator();
    this.#cancelTimer();
    const generator = this.#generator;
    if (generator === undefined) return this.finish({ type: 'stopped', task: this.id });
    // A `yield` within `finally` returns a result without ending the generator.
    const again = (result: IteratorResult<unknown>): void =>
      result.done === true ? this.finish({ type: 'stopped', task: this.id }) : this.host.tick.next(() => this.unwind());
    this.host
      .inside(this, () => generator.return(undefined))
      .then(again, () => this.finish({ type: 'stopped', task: this.id }));
  }

  readonly #continuePulling = (): void => {
    if (this.state === 'open' && !this.#pending) this.host.inside(this, () => this.#pull());
  };

  /** Requests the next row if there is capacity. Otherwise sends what it can, and parks. */
  #pull(): void {
    if (this.#pending || this.state !== 'open') return;
    if (!this.#mayPull()) {
      this.#flush();
      if (this.state !== 'open' || this.#concluded) return;
      if (!this.#mayPull()) return this.#park();
    }
    // A batch that has begun is filled. Its first row may be the one that did not fit into the last.
    if (this.#flow.held <= 1 && this.host.congested(this.#continuePulling)) return;
    this.#next();
  }

  #next(): void {
    this.#pending = true;
    (this.#generator as AsyncGenerator).next(this.#wanted).then(this.#onRow, this.#onError);
  }

  readonly #onRow = ({ done, value }: IteratorResult<unknown>): void => {
    this.#pending = false;
    if (this.state !== 'open') return;
    if (this.#end !== undefined) return this.#pull(); // It has failed meanwhile.
    if (done === true) this.#end = { result: value };
    else if (!this.#addRow(value)) return;
    const isFilling = done !== true && this.#flow.isFilling;
    if (!isFilling && this.#flow.full) this.#flushFull();
    else if (this.#fullBatches < batchesPerTick && !this.host.tick.isOverAfterStep())
      return isFilling ? this.#next() : this.#pull();
    this.#fullBatches = 0;
    this.host.step(this);
    this.host.tick.next(this.#continuePulling);
  };

  #mayPull(): boolean {
    return this.#end === undefined && this.#flow.room;
  }

  #addRow(row: unknown): boolean {
    try {
      const bytes = this.#write(row);
      this.#flow.hold(
        bytes ?? handOver(() => withConversion(this.converts, () => this.#pack(row)), this.unsent, true),
        bytes !== undefined,
      );
    } catch (error) {
      this.fail(notSerializable(error));
      this.#endGenerator();
      return false;
    }
    this.#scheduleSend();
    return true;
  }

  #pack(row: unknown): number {
    return withAttachments(this.context.attaches ? onlyBytes : undefined, () => this.#rows.add(row));
  }

  /** Writes the row into this batch or the next one. Returns its size in bytes. Undefined: the row needs the codec. */
  #write(row: unknown): number | undefined {
    const bytes = this.#rows.write(row, this.#flow.free);
    if (bytes !== undefined || !this.#rows.isWritten) return bytes;
    if (this.#send(this.#flow.held)) this.#fullBatches += 1;
    return this.#rows.write(row, this.#flow.free);
  }

  readonly #onError = (error: unknown): void => {
    this.#pending = false;
    this.fail(thrown(error, this.host.codec));
  };

  /** Ends the generator. The result of the job is already known, whatever its clean-up does. */
  #endGenerator(): void {
    const generator = this.#generator;
    if (generator === undefined) return;
    void this.host.inside(this, () => generator.return(undefined).catch(() => undefined));
  }

  /** Makes sure that waiting rows are sent soon. */
  #scheduleSend(): void {
    if (this.#isTickScheduled) return;
    this.#isTickScheduled = true;
    this.host.tick.atEnd(() => {
      this.#isTickScheduled = false;
      if (this.state !== 'open' || this.#flow.held === 0) return;
      // Acks arrive soon, and one batch per tick would cost more than its rows.
      if (this.#flow.unacked === 0 && this.host.clock.now() - this.#sentAt >= maxWaitMs) this.#flush();
      else this.#waitTimer ??= this.host.clock.after(maxWaitMs, this.#onTimeout);
    });
  }

  readonly #onTimeout = (): void => {
    this.#waitTimer = undefined;
    if (this.state === 'open') this.#flush();
  };

  /**
   * Sends full batches. The remaining rows wait for more, because otherwise every second batch would contain only one
   * or two rows.
   */
  #flushFull(): void {
    if (this.#end !== undefined) return this.#flush();
    this.#cancelTimer();
    while (this.#flow.full && this.#flow.next > 0) if (!this.#send(this.#flow.next)) break;
  }

  /** Whether waiting rows will be sent soon, given enough credit. */
  get #isScheduled(): boolean {
    return this.#isTickScheduled || this.#waitTimer !== undefined;
  }

  #cancelTimer(): void {
    this.#waitTimer?.cancel();
    this.#waitTimer = undefined;
  }

  /** Sends all rows with credit, and the end after the last one. */
  #flush(): void {
    for (let max = this.#flow.next; max > 0; max = this.#flow.next) if (!this.#send(max)) break;
    if (this.#flow.held > 0) return;
    this.#cancelTimer();
    if (this.#end === undefined || this.#concluded) return;
    this.#concluded = true;
    if ('failure' in this.#end) super.fail(this.#end.failure);
    else this.conclude('last', this.#end.result);
  }

  /** Sends one batch with at most this number of rows. Returns false if not even one row may be sent. */
  #send(max: number): boolean {
    const { count, bytes, keys, weight } = this.#rows.batch(max);
    if (!this.#flow.fits(count, bytes.length)) {
      this.#flow.shrink(count, bytes.length);
      return count > 1 && !this.#rows.isWritten;
    }
    this.#sentAt = this.host.clock.now();
    this.#flow.send(count, bytes.length, weight);
    this.host.send({ type: 'rows', task: this.id, count, batch: bytes });
    this.#rows.drop(count);
    if (keys.length > 0) this.host.send({ type: 'rowKeys', task: this.id, keys });
    return true;
  }

  #park(): void {
    this.host.send({ type: 'parked', task: this.id, ...this.#flow.seen });
  }
}
