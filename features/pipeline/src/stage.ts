// Runs `BatchClient.stage`: applies a user's function to the rows of a task.
//
// `run` claims rows, up to `concurrency` claims at a time. `#work` calls the function, and `#save` stores its columns.
// If the function fails, `#settle` bisects the rows, and `#blame` counts an attempt against each bad row. Rows that the
// cluster interrupted are repeated in rounds by `#settleAll`, without counting an attempt.
import { ClusterError, delayAfter, isInterruption, onAbort, pause, shown, Semaphore, type Clock } from '@muster/base';
import { beginRetry, holderOf, isLastAttempt, isRetry, renew, loopYielder, withoutGone, type Claim } from './claim.ts';
import { pick, lengthOf, type Column, type Columns } from './columns/column.ts';
import { BatchError } from './errors.ts';
import { BatchMeta } from './meta.ts';
import { numbersFor } from './some-rows.ts';
import type { StorageManager } from './storage/storage-manager.ts';

/** The second argument of a stage's function. */
interface StagePart {
  /** The numbers of the rows. */
  readonly rows: readonly number[];
  /** Removes the row at this place of the columns from the partition. */
  drop(at: number): void;
  /** Aborted when the stage ends early. What the function returns or drops after that does not count. */
  readonly signal: AbortSignal;
}

/** Returns new columns, with a cell for each row or for each that it has not dropped, or nothing. */
export type StageWork = (columns: Record<string, Column>, part: StagePart) => Columns | void | Promise<Columns | void>;

/** The counts of one call of `stage`. */
export interface StageCounts {
  done: number;
  dropped: number;
  /** Attempts that have failed. */
  failed: number;
}

export interface StageParts {
  readonly clock: Clock;
  readonly storage: StorageManager;
  readonly lease: number;
  readonly closed: AbortSignal;
  readonly concurrency: number;
  readonly backoff: number | undefined;
  readonly isOrdered: boolean;
  /** A row begins its backoff. */
  readonly onWait: () => unknown;
  readonly signal: AbortSignal | undefined;
  readonly work: StageWork;
  readonly onError: (error: unknown, rows: readonly number[]) => unknown;
  claim(signal: AbortSignal): Promise<Claim | undefined>;
}

/** The function's result for some rows. */
interface Made {
  readonly kept: readonly number[];
  readonly dropped: readonly number[];
  readonly columns: Columns;
}

/** How far the work on a claim is. */
interface Progress {
  /** The rows whose attempt is over. */
  readonly ended: Set<number>;
  /** Rows that have failed stay in the claim during their backoff, so that no other process tries them sooner. */
  readonly backoffs: Promise<void>[];
  /** Rows that the cluster has interrupted in this round. */
  readonly interrupted: BatchMeta[];
  round: number;
  /** Whether a call has succeeded, so that an interruption does not hit all rows. */
  hasGoneOn: boolean;
}

/**
 * For this many rounds an interrupted claim is retried whole, which keeps its order. Then it is split, so that
 * unaffected rows go on.
 */
const wholeRounds = 2;

/** The function has failed on some rows, or its cells were refused. */
class RowsFailed extends Error {}

const hasCode = (error: unknown, ...codes: string[]): boolean =>
  error instanceof BatchError && codes.includes(error.code);

/**
 * Runs one stage of a pipeline: claims rows, reads them, calls the user's function, writes its columns and acknowledges, until the
 * task has seen all rows.
 */
export class Stage {
  readonly #parts: StageParts;
  readonly #counts: StageCounts = { done: 0, dropped: 0, failed: 0 };
  /** Its reason is the first error that is no failure of rows. */
  readonly #abort: AbortController = new AbortController();
  readonly #yieldToLoop: () => Promise<void> | undefined;
  /** The claims that are not over, also those that have left their slot to wait for a backoff. */
  readonly #open: Set<Promise<unknown>> = new Set();
  /** Keeps the calls within `concurrency`, since an interrupted claim goes on after it has left its slot. */
  readonly #calls: Semaphore;
  /** How many rows had succeeded at the last failure of a first attempt. */
  #succeeded = 0;
  /** Whether no row succeeded between the last two such failures. Then further rows would probably fail too. */
  #looksLikeOutage = true;

  constructor(parts: StageParts) {
    this.#yieldToLoop = loopYielder(parts.clock);
    this.#calls = new Semaphore(parts.concurrency);
    this.#parts = parts;
  }

  async run(): Promise<StageCounts> {
    const { signal, closed, concurrency } = this.#parts;
    const over = this.#abort;
    const cancel = (): void => over.abort(new BatchError('cancelled', undefined, { cause: signal?.reason }));
    if (signal?.aborted === true) cancel();
    const forgets = [signal && onAbort(signal, cancel), onAbort(closed, () => over.abort(new BatchError('closed')))];
    const slots = new Semaphore(concurrency);
    const running = new Set<Promise<unknown>>();
    try {
      for (;;) {
        await slots.take(over.signal);
        const isLast = this.#open.size === 0;
        const claim = await this.#parts.claim(over.signal);
        if (claim === undefined) {
          await Promise.all(this.#open);
          // Otherwise `onError` may have given rows back meanwhile.
          if (isLast || this.#counts.failed === 0) break;
          slots.give();
          continue;
        }
        // A retried row may crash this process, so no other claim runs beside it.
        const before = isRetry(claim) ? Promise.all(running) : undefined;
        const working = new Promise<void>((leave) => {
          const whole = this.#finish(claim, before, leave).finally(() => (this.#open.delete(whole), leave()));
          this.#open.add(whole);
        }).finally(() => (running.delete(working), slots.give()));
        running.add(working);
        if (before !== undefined) await working;
      }
    } catch (error) {
      over.abort(error);
    }
    await Promise.all(this.#open);
    for (const forget of forgets) forget?.();
    over.signal.throwIfAborted();
    return this.#counts;
  }

  /** Never rejects. `leave` gives the claim's slot to the next one. */
  async #finish(claim: Claim, before: Promise<unknown> | undefined, leave: () => void): Promise<void> {
    const renewal = renew(claim, this.#parts);
    const progress: Progress = { ended: new Set(), backoffs: [], interrupted: [], round: 1, hasGoneOn: false };
    try {
      await before;
      const begun = beginRetry(claim, this.#parts.lease);
      await begun
        .then(() => this.#settleAll(claim, progress, leave))
        .catch((error: unknown) => {
          if (!hasCode(error, 'expired')) throw error;
          const open = [...claim].filter((row) => !progress.ended.has(row));
          return open.length === 0 ? undefined : this.#failed(error, claim, open);
        });
    } catch (error) {
      this.#abort.abort(error);
      await Promise.all(progress.backoffs);
      await claim.release().catch(() => undefined); // Otherwise they return when the lease ends.
    }
    if (progress.backoffs.length > 0 && this.#letsPass(claim)) leave();
    await Promise.all(progress.backoffs);
    renewal.end();
  }

  /** Whether later rows pass those of this claim that have failed. */
  #letsPass(claim: Claim): boolean {
    const succeeded = this.#counts.done + this.#counts.dropped;
    const hasGoneOn = succeeded > this.#succeeded;
    // Bad rows fail again, which says nothing about an outage.
    if (!isRetry(claim)) [this.#succeeded, this.#looksLikeOutage] = [succeeded, !hasGoneOn];
    return !this.#parts.isOrdered && (hasGoneOn || !this.#looksLikeOutage);
  }

  async #settleAll(claim: Claim, progress: Progress, leave: () => void): Promise<void> {
    for (let open = claim.meta, hasLeft = false; ; progress.round += 1) {
      await this.#calls.take(this.#abort.signal);
      await this.#settle(claim, open, progress).finally(() => this.#calls.give());
      if (progress.interrupted.length === 0) return;
      open = BatchMeta.concat(progress.interrupted.splice(0));
      for (const row of BatchMeta.rows(open)) progress.ended.delete(row);
      // Only another claim can show whether a single row is an outage.
      const isAlone = progress.round > wholeRounds && this.#open.size === 1 && BatchMeta.count(open) === 1;
      hasLeft ||= !this.#parts.isOrdered && (this.#letsPass(claim) || isAlone);
      if (hasLeft) leave();
      await this.#pause(progress.round);
    }
  }

  #pause(failures: number): Promise<void> {
    const { clock, backoff } = this.#parts;
    return pause(delayAfter(failures, backoff), { clock, signal: this.#abort.signal, holdsProcess: true });
  }

  /** If the work on some rows fails, each half is tried by itself, so that only bad rows count as failed. */
  async #settle(claim: Claim, meta: BatchMeta, progress: Progress): Promise<void> {
    await this.#yieldToLoop();
    this.#abort.signal.throwIfAborted();
    const count = BatchMeta.count(meta);
    const { interrupted, round } = progress;
    // If the first rows are interrupted one by one, it looks like an outage, at whose end the others would pass them.
    const mayBeOutage = !progress.hasGoneOn && interrupted.length >= Math.max(1, round - 1);
    if (mayBeOutage && this.#parts.isOrdered) return void interrupted.push(meta);
    try {
      if (count > 0) await this.#work(claim, meta, progress.ended);
      progress.hasGoneOn = true;
    } catch (error) {
      this.#abort.signal.throwIfAborted();
      const remaining = (some: BatchMeta): Promise<BatchMeta> => this.#parts.storage.remaining(some);
      if (hasCode(error, 'gone'))
        return this.#settle(claim, await withoutGone(claim, meta, remaining, error), progress);
      if (!(error instanceof RowsFailed)) throw error;
      const { cause } = error;
      const isExcused = isInterruption(cause);
      // A drain has nothing to do with the rows, so a split would only break their order.
      if (isExcused && (count === 1 || round <= wholeRounds || cause.code === 'maintenance')) {
        await this.#parts.onError(cause, numbersFor(BatchMeta.rows(meta), meta.partition, undefined));
        return void interrupted.push(BatchMeta.slice(meta));
      }
      if (count === 1) return this.#blame(claim, BatchMeta.rows(meta)[0] as number, error, progress);
      for (const half of BatchMeta.chunk(meta, 2)) {
        await this.#settle(claim, half, progress);
        for (const row of BatchMeta.rows(half)) progress.ended.add(row);
      }
    }
  }

  async #blame(claim: Claim, row: number, { message, cause }: RowsFailed, progress: Progress): Promise<void> {
    const nack = (): Promise<void> => claim.nack(message, [row]);
    const stop = (error: unknown): void => void (hasCode(error, 'expired') || this.#abort.abort(error));
    if (this.#parts.backoff === 0 || isLastAttempt(claim, row)) await nack();
    else progress.backoffs.push(this.#pause(claim.attempt(row)).then(nack).catch(stop));
    await this.#failed(cause, claim, [row]);
    if (progress.backoffs.length === 1) this.#parts.onWait();
  }

  async #work(claim: Claim, meta: BatchMeta, ended: Set<number>): Promise<void> {
    const { signal } = this.#abort;
    const rows = BatchMeta.rows(meta);
    const { storage } = this.#parts;
    // Halves and rows that have failed have waited for other work, which may have removed some.
    const isFresh = meta === claim.meta && !isRetry(claim);
    const cells = await (isFresh ? storage.getData(meta, { signal }) : storage.getCurrent(meta, { signal }));
    const dropped = new Set<number>();
    let hasReturned = false;
    const drop = (at: number): void => {
      if (hasReturned) throw wrong(`called drop(${shown(at)}) after it had returned; await all of its work`);
      dropped.add(at);
    };
    let made: Columns | void;
    try {
      const result = this.#parts.work(cells, {
        rows: numbersFor([...rows], meta.partition, holderOf(claim)),
        drop,
        signal,
      });
      // Before the next tick, another call may reuse the arrays that this one has returned.
      made =
        typeof (result as Promise<unknown> | undefined)?.then === 'function'
          ? await result
          : (result as Columns | void);
    } catch (cause) {
      // No row is to blame if a client that the function uses is closed, or its storage or catalog is away.
      if (cause instanceof ClusterError && cause.code === 'closed') throw cause;
      throw hasCode(cause, 'closed', 'storage', 'unavailable', 'timeout') ? cause : failedFor(cause);
    }
    // It may have skipped or dropped rows only because of the signal.
    signal.throwIfAborted();
    hasReturned = true;
    await this.#save(claim, madeOf(rows, dropped, made ?? {}), ended);
  }

  async #save(claim: Claim, { kept, dropped, columns }: Made, ended: Set<number>): Promise<void> {
    const { partition } = claim.meta;
    const { storage } = this.#parts;
    const end = (rows: readonly number[], how: 'done' | 'dropped'): void => {
      for (const row of rows) ended.add(row);
      this.#counts[how] += rows.length;
    };
    const writes = kept.length > 0 && Object.keys(columns).length > 0;
    if (writes) {
      // Later stages may use these cells at once, so no second attempt may replace them.
      const target = { partition, rows: BatchMeta.runs(kept), claim: claim.id, acks: true };
      await storage.putData(columns, target).catch((error: unknown) => {
        throw hasCode(error, 'schema', 'bad_request') ? failedFor(error) : error;
      });
      end(kept, 'done');
    }
    if (dropped.length > 0) await storage.clearData({ partition, rows: BatchMeta.runs(dropped), claim: claim.id });
    end(dropped, 'dropped');
    await claim.ack([...kept, ...dropped].sort((a, b) => a - b));
    if (!writes) end(kept, 'done');
  }

  async #failed(error: unknown, { meta }: Claim, rows: number[]): Promise<void> {
    this.#counts.failed += rows.length;
    await this.#parts.onError(error, numbersFor(rows, meta.partition, undefined));
  }
}

const failedFor = (cause: unknown): RowsFailed =>
  new RowsFailed(cause instanceof Error ? cause.message : shown(cause), { cause });

const wrong = (what: string): BatchError => new BatchError('bad_request', `the function of the stage ${what}`);

/** Checks what the function has returned. A wrong shape is a mistake of the program, not of a row. @throws BatchError `bad_request` */
function madeOf(rows: readonly number[], dropped: ReadonlySet<number>, columns: Columns): Made {
  for (const at of dropped)
    if (typeof at !== 'number' || rows[at] === undefined)
      throw wrong(`dropped ${shown(at)}, which is no place among its ${rows.length} rows`);
  if (columns instanceof Error) throw wrong(`must throw its errors; it returned ${shown(columns.message)}`);
  if (typeof columns !== 'object' || Symbol.iterator in columns || Symbol.asyncIterator in columns)
    throw wrong(`must return an object with columns, or nothing; got ${shown(columns)}`);
  const places = [...rows.keys()].filter((at) => !dropped.has(at));
  const count = Object.keys(columns).length === 0 ? places.length : lengthOf(columns);
  if (count !== rows.length && count !== places.length)
    throw wrong(`got ${rows.length} rows, dropped ${dropped.size}, and returned columns with ${count} cells`);
  const own = Object.entries(columns).map(([name, all]) => [name, count === places.length ? all : pick(all, places)]);
  return {
    kept: places.map((at) => rows[at] as number),
    dropped: rows.filter((_, at) => dropped.has(at)),
    columns: Object.fromEntries(own) as Columns,
  };
}
