// The loop behind `batches.stream`: claims a task's rows, reads them ahead, yields them in parts, and acknowledges each
// part when the loop asks for the next. If the loop is left, the part in hand counts as failed, and is retried after a
// backoff.

import { delayAfter, onAbort, pause, whenAborted, type Clock } from '@muster/base';
import type { ColumnForm } from './catalog/ops.ts';
import {
  beginRetry,
  holderOf,
  isLastAttempt,
  isRetry,
  releaseGone,
  renew,
  SuspectRows,
  loopYielder,
  withoutGone,
  type Claim,
} from './claim.ts';
import { fitted, type Column } from './columns/column.ts';
import { typeOf, withForm, withType } from './columns/source-type.ts';
import { BatchError } from './errors.ts';
import type { CallBounds } from './link.ts';
import { BatchMeta } from './meta.ts';
import { SeenRows, type Remaining } from './seen-rows.ts';
import { handedOut } from './some-rows.ts';
import type { Watch } from './storage/changed-rows.ts';

/** State that the loops over one task share, since each error ends a loop. */
export interface Failures {
  /** Parts that have failed for the first time since one has succeeded. */
  inARow: number;
  /** The backoff during which nothing is claimed. */
  outage?: Promise<void>;
}

/** The number of consecutive failed parts that counts as an outage. */
const outageAfter = 2;

export interface StreamSource {
  readonly clock: Clock;
  readonly lease: number;
  readonly closed: AbortSignal;
  /** Rows of each part that the reader gets. */
  readonly size: number;
  /** Claims that are read ahead. */
  readonly prefetch: number;
  readonly backoff: number | undefined;
  /** Set if later rows may pass rows that have failed. Undefined: they wait for them. */
  readonly passing: Failures | undefined;
  /** Called when later rows wait for rows that have failed more than once. */
  readonly onWait: () => unknown;
  readonly signal: AbortSignal | undefined;
  claim(signal: AbortSignal): Promise<Claim | undefined>;
  get(meta: BatchMeta, bounds?: CallBounds): Promise<Record<string, Column>>;
  readonly remaining: Remaining;
  watch(meta: BatchMeta): Watch;
}

/** Some rows with their cells. */
export interface BatchPart {
  readonly meta: BatchMeta;
  readonly columns: Readonly<Record<string, Column>>;
}

/** Why the reading ends if its loop is left. */
const left = Symbol('left');

interface Read {
  readonly claim: Claim;
  /** The claim's rows that have not been removed. */
  readonly meta: BatchMeta;
  readonly columns: Record<string, Column>;
  readonly changes: Watch;
  /** Stops extending the lease. */
  end(): void;
}

/**
 * The rows of a task, a few at a time: `for await (const { columns } of batches.stream(…))`. Further rows are read
 * meanwhile. Rows are acknowledged when the loop asks for more, and leases are renewed until then. If the loop is left,
 * rows that it has not finished go back, and those of its last part have failed once.
 */
export class BatchStream implements AsyncIterable<BatchPart> {
  readonly #source: StreamSource;
  readonly #seen: SeenRows;

  constructor(source: StreamSource) {
    this.#source = source;
    this.#seen = new SeenRows(source.remaining);
  }

  [Symbol.asyncIterator](): AsyncGenerator<BatchPart, void, undefined> {
    const over = new AbortController();
    const parts = this.#parts(over);
    const [end, fail] = [parts.return.bind(parts), parts.throw.bind(parts)];
    // A generator would first wait for the part that it was asked for, which may never come.
    parts.return = (value) => (over.abort(left), end(value));
    parts.throw = (error) => (over.abort(left), fail(error));
    return parts;
  }

  async *#parts(over: AbortController): AsyncGenerator<BatchPart, void, undefined> {
    const { signal, prefetch, size, passing } = this.#source;
    mustGoOn(signal);
    const forget = signal && onAbort(signal, () => over.abort(signal.reason));
    const ahead: Promise<Read | undefined>[] = [];
    const acks: Promise<void>[] = [];
    let claiming: Promise<Claim | undefined> | undefined;
    let inHand: { readonly read: Read; readonly meta: BatchMeta } | undefined;
    const yieldToLoop = loopYielder(this.#source.clock);
    const readOn = (): void => {
      const before = claiming;
      // One after the other: if a later claim got the last rows, an earlier one would wait for their end.
      const claim = async (earlier: Claim | undefined): Promise<Claim | undefined> => {
        // Rows that have failed may kill this process, so no others are claimed beside them.
        if (earlier !== undefined && isRetry(earlier)) await endOf(earlier).promise;
        return earlier && this.#source.claim(over.signal);
      };
      claiming = claiming?.then(claim) ?? this.#firstClaim(over.signal);
      const next = this.#read(claiming, before, over.signal);
      next.catch(() => undefined); // It is awaited when its turn comes.
      ahead.push(next);
    };
    try {
      for (let n = 0; n <= prefetch; n += 1) readOn();
      for (;;) {
        const read = await (ahead[0] as Promise<Read | undefined>);
        if (read === undefined) return;
        const { claim } = read;
        const count = BatchMeta.count(read.meta);
        /** The rows from index `from` on, after the last part from which rows were removed. */
        let whole = { meta: read.meta, from: 0 };
        for (let at = 0; at < count; at += size) {
          await yieldToLoop();
          let part = partOf(read, at, size);
          if (read.changes.touches(part.meta)) part = await this.#reread(claim, part.meta, over.signal);
          mustGoOn(signal);
          if (over.signal.aborted) return;
          const [given, end] = [BatchMeta.count(part.meta), Math.min(count, at + size)];
          if (given < end - at) whole = { meta: BatchMeta.slice(read.meta, end), from: end };
          if (given === 0) continue;
          const meta = handedOut(part.meta, holderOf(claim));
          inHand = { read, meta };
          yield { meta, columns: part.columns };
          inHand = undefined;
          if (passing) passing.inARow = 0;
          // The loop does not wait for these. If one fails, the last acknowledgement has its rows.
          if (at + size < count) acks.push(claim.ack(meta).catch(() => undefined));
          await (given < end - at
            ? this.#seen.add(BatchMeta.slice(meta), given)
            : this.#seen.add(whole.meta, end - whole.from));
        }
        await Promise.all([...acks.splice(0), claim.ack()]);
        read.end();
        void ahead.shift();
        readOn();
      }
    } catch (error) {
      if (over.signal.reason !== left || !(error instanceof BatchError && error.code === 'cancelled')) throw error;
    } finally {
      forget?.();
      over.abort();
      await Promise.all(acks);
      // Nobody can tell an error in the loop from a `break`.
      if (inHand !== undefined && signal?.aborted !== true) {
        void ahead.shift();
        await this.#fail(inHand.read, inHand.meta);
      }
      await Promise.all(ahead.map((read) => read.then(release, () => undefined)));
    }
  }

  async #firstClaim(signal: AbortSignal): Promise<Claim | undefined> {
    const outage = this.#source.passing?.outage;
    if (outage) await Promise.race([outage, new Promise((go) => void whenAborted(signal, () => go(undefined)))]);
    return this.#source.claim(signal);
  }

  /**
   * Gives a failed part back. If later rows may pass, it stays in its claim during the backoff, so that the next loop
   * gets other rows.
   */
  async #fail(read: Read, meta: BatchMeta): Promise<void> {
    const [{ claim }, { clock, backoff, closed, passing }] = [read, this.#source];
    const giveBack = async (): Promise<void> => {
      await claim.nack('the loop was left', new SuspectRows(meta)).catch(() => undefined);
      await release(read);
    };
    if (passing === undefined || BatchMeta.rows(meta).every((row) => isLastAttempt(claim, row))) return giveBack();
    const ms = delayAfter(attemptOf(claim), backoff);
    const waiting = pause(ms, { clock, signal: closed, holdsProcess: true }).then(giveBack);
    if (!isRetry(claim)) passing.inARow += 1;
    if (passing.inARow >= outageAfter) passing.outage = waiting;
    endOf(claim).resolve();
  }

  /**
   * Reads again the rows that a loop has finished, in the same order. Nothing is consumed. Rows that were removed are
   * missing.
   */
  async *replay(): AsyncGenerator<BatchPart, void, undefined> {
    for (const seen of this.#seen.parts(this.#source.size)) {
      const meta = await this.#source.remaining(seen);
      if (BatchMeta.count(meta) > 0) yield { meta, columns: await this.#source.get(meta) };
    }
  }

  /** `before`: the claim that the loop gets before this one. */
  async #read(
    claiming: Promise<Claim | undefined>,
    before: Promise<Claim | undefined> | undefined,
    signal: AbortSignal,
  ): Promise<Read | undefined> {
    const claim = await claiming;
    if (claim === undefined) return undefined;
    const renewal = renew(claim, this.#source);
    const changes = this.#source.watch(claim.meta);
    const end = (): void => (renewal.end(), changes.end(), endOf(claim).resolve());
    try {
      if (isRetry(claim)) {
        // Reading them may be what kills the process, so they are not read ahead.
        const earlier = await before;
        if (earlier) await endOf(earlier).promise;
        // Once rows that had failed have succeeded, the outage is over.
        if (!earlier || !isRetry(earlier)) await this.#backOff(claim, signal);
        await beginRetry(claim, this.#source.lease);
      }
      return { claim, ...(await this.#cells(claim, claim.meta, signal)), changes, end };
    } catch (error) {
      await release({ claim, end });
      throw error;
    }
  }

  async #backOff(claim: Claim, signal: AbortSignal): Promise<void> {
    const { clock, backoff, closed, passing, onWait } = this.#source;
    const failures = attemptOf(claim) - 1;
    const ms = passing ? 0 : delayAfter(failures, backoff);
    // The first failure may be a `break`.
    if (ms > 0 && failures > 1) onWait();
    if (ms > 0) await pause(ms, { clock, signal: AbortSignal.any([signal, closed]), holdsProcess: true });
    if (closed.aborted) throw new BatchError('closed');
  }

  /** Reads a part anew that may have changed since it was read ahead. Rows that are gone go back. */
  async #reread(claim: Claim, meta: BatchMeta, signal: AbortSignal): Promise<BatchPart> {
    const rest = await this.#source.remaining(meta);
    await releaseGone(claim, meta, rest);
    return this.#cells(claim, rest, signal);
  }

  /** Reads the cells, and leaves out removed rows. Other consumers, such as a filter, may remove rows at any time. */
  async #cells(claim: Claim, meta: BatchMeta, signal: AbortSignal): Promise<BatchPart> {
    try {
      return { meta, columns: await this.#source.get(meta, { signal }) };
    } catch (error) {
      if (!(error instanceof BatchError && error.code === 'gone')) throw error;
      return this.#cells(claim, await withoutGone(claim, meta, this.#source.remaining, error), signal);
    }
  }
}

const attemptOf = (claim: Claim): number => [...claim].reduce((max, row) => Math.max(max, claim.attempt(row)), 0);

/** @throws BatchError `cancelled` */
function mustGoOn(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw new BatchError('cancelled', undefined, { cause: signal.reason });
}

function partOf(read: Read, at: number, size: number): BatchPart {
  const meta = BatchMeta.slice(read.meta, at, at + size);
  const columns = meta.columns.map((form) => [form.name, sliceOf(form, read.columns[form.name] as Column, at, size)]);
  return { meta, columns: Object.fromEntries(columns) as BatchPart['columns'] };
}

/** Numbers are a list only in the parts that have a null. */
function sliceOf(form: ColumnForm, all: Column, at: number, size: number): Column {
  const cells = withType(all.slice(at, at + size), typeOf(all));
  return withForm((form.type.endsWith('Array') ? fitted(form, cells)?.column : undefined) ?? cells, form);
}

async function release(read: Pick<Read, 'claim' | 'end'> | undefined): Promise<void> {
  // Rows that cannot be given back return when their lease ends.
  await read?.claim.release().catch(() => undefined);
  read?.end();
}

interface End {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
}

const ends = new WeakMap<Claim, End>();

/** Resolves when the stream is done with a claim. */
function endOf(claim: Claim): End {
  let resolve!: () => void;
  const end = ends.get(claim) ?? { promise: new Promise<void>((done) => (resolve = done)), resolve };
  ends.set(claim, end);
  return end;
}
