// The write path of one log. `Appends` queues appends, joins them into one record, and stores that conditionally on the
// log's end. After a lost answer it finds out by the record's id whether the write succeeded.
import { LogError } from '../errors.ts';
import type { LogBackend, Span } from './backend.ts';
import type { LogMetricsSource } from '../log-metrics-source.ts';
import type { RecordIds } from './record.ts';
import { bytesPerValue, draftOf, idOf, joinDrafts, readRecord, stamp } from './record.ts';
import { backOff, counted, retryWhileUnavailable, type RetryLimits } from './waiting.ts';

export interface AppendsOptions extends Omit<RetryLimits, 'signals'> {
  readonly log: string;
  readonly backend: LogBackend;
  readonly ids: RecordIds;
  readonly maxBytes: number;
  readonly limit?: string | undefined;
  readonly metricsSource: LogMetricsSource;
  /** Counts the reads and trims that the store has answered, for all of its logs. */
  readonly reads: { count: number };
}

interface Append {
  /** A copy, because the caller may use its list and its buffers again at once. */
  readonly draft: Buffer;
  readonly count: number;
  readonly after: number | undefined;
  readonly bytes: number;
  readonly resolve: (last: number) => void;
  readonly reject: (error: LogError) => void;
}

/** How often a store may refuse an append at the very position that it names as its end. */
const maxRefusals = 12;

/** Batches the appends of one writer: one write runs at a time, and appends that arrive meanwhile share the next one. */
export class Appends {
  readonly #options: AppendsOptions;
  #queue: Append[] = [];
  #writing: Promise<void> | undefined;
  /** The last known end of the log. */
  #end: number | undefined;
  /** The id of the newest record that this writer has stored. */
  #stored: Uint8Array | undefined;
  /** An append has failed since `#stored`, but may have been stored. */
  #isUnsure = false;
  #isFenced = false;

  constructor(options: AppendsOptions) {
    this.#options = options;
  }

  add(values: readonly Uint8Array[], after: number | undefined): Promise<number> {
    const bytes = values.reduce((sum, { length }) => sum + length + bytesPerValue, 0);
    const { maxBytes, limit, clock, log } = this.#options;
    if (bytes > maxBytes) {
      const detail = `${bytes} bytes, at most ${maxBytes}${limit ? ` because of ${limit}` : ''}`;
      return Promise.reject(new LogError('too_large', { log, detail }));
    }
    return new Promise((resolve, reject) => {
      this.#queue.push({ draft: draftOf(values), count: values.length, after, bytes, resolve, reject });
      this.#writing ??= new Promise<void>((begin) => clock.soon(begin)).then(() => this.#write());
    });
  }

  /** Starts fencing. Records that this writer has stored earlier do not count. */
  fence(): void {
    [this.#isFenced, this.#stored] = [true, undefined];
  }

  /** Whether the newest record must be of this writer. */
  get isGuarded(): boolean {
    return this.#known !== undefined;
  }

  /**
   * The id that the newest record must have. Undefined: any. After an append with unknown outcome, it asks the store.
   */
  async expected(): Promise<Uint8Array | undefined> {
    const { log, backend, ids } = this.#options;
    const newest = this.isGuarded && this.#isUnsure ? await backend.newest(log) : undefined;
    return newest && ids.hasMade(newest) ? idOf(newest) : this.#known;
  }

  get #known(): Uint8Array | undefined {
    return this.#isFenced ? this.#stored : undefined;
  }

  /** Resolves when no append is under way. */
  async settle(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#queue.length > 0) {
      const batch = this.#next();
      const { clock, metricsSource } = this.#options;
      const began = clock.now();
      try {
        const total = batch.reduce((sum, { count }) => sum + count, 0);
        let position = (await this.#store(batch, total)) - 1;
        metricsSource.appended(total, clock.now() - began);
        for (const { count, resolve } of batch) resolve((position += count));
      } catch (error) {
        const failure = this.#options.errorOf(error);
        metricsSource.failed(failure);
        if (failure.code !== 'conflict') this.#isUnsure = true;
        for (const { reject } of [...batch, ...this.#dependants()]) reject(failure);
      }
    }
    this.#writing = undefined;
  }

  /** Dequeues the appends that can share a record: either each expects the end of the one before, or none has an expectation. */
  #next(): Append[] {
    let end: number | undefined;
    let bytes = 0;
    const taken = this.#queue.findIndex(({ count, after, bytes: more }, at) => {
      if (at > 0 && (after !== end || bytes + more > this.#options.maxBytes)) return true;
      bytes += more;
      end = after === undefined ? undefined : after + count;
      return false;
    });
    return this.#queue.splice(0, taken === -1 ? this.#queue.length : taken);
  }

  /**
   * Dequeues the conditional appends that were to follow a failed one. Another writer may have put as many entries
   * there, and then the position alone would fit.
   */
  #dependants(): Append[] {
    const all = this.#queue;
    this.#queue = all.filter(({ after }) => after === undefined);
    return all.filter(({ after }) => after !== undefined);
  }

  /** Returns the position of the first value. */
  async #store(batch: readonly Append[], count: number): Promise<number> {
    const { log, clock } = this.#options;
    const head = batch[0] as Append;
    for (let refusedAt: number | undefined, refusals = 0; ;) {
      const after = head.after ?? (this.#end ??= await this.#findEnd());
      this.#end = undefined;
      // A record that was passed to the backend once is never changed.
      const isReady = batch.length === 1 && refusedAt === undefined;
      const draft = isReady
        ? head.draft
        : joinDrafts(
            batch.map((append) => append.draft),
            count,
          );
      const id = this.#options.ids.next();
      let behind = head.after === undefined ? undefined : this.#known;
      if (behind && this.#isUnsure) behind = await this.#read(() => this.expected());
      const isStored = await this.#isStored(draft, id, {
        first: after + 1,
        last: after + count,
        ...(behind && { behind }),
      });
      if (isStored === undefined) {
        const detail = `the answer to an append was lost, and position ${after + 1} has been trimmed since`;
        throw new LogError('unavailable', { log, detail });
      }
      if (isStored) {
        [this.#end, this.#stored, this.#isUnsure] = [after + count, id, false];
        return after + 1;
      }
      if (head.after !== undefined) throw new LogError('conflict', { log, detail: `it does not end at ${after}` });
      refusals = after === refusedAt ? refusals + 1 : 0;
      refusedAt = after;
      if (refusals >= maxRefusals)
        throw new LogError('conflict', { log, detail: `its newest entry is ${after}, but it takes none behind that` });
      if (refusals > 1) await backOff(refusals - 2, { clock });
    }
  }

  /**
   * Stores a record, with retries. False: another writer has written there. An attempt whose answer was lost may have
   * succeeded: its record has this id. Undefined: that record would have been trimmed by now, so the outcome is
   * unknown.
   */
  #isStored(draft: Buffer, id: Uint8Array, span: Span): Promise<boolean | undefined> {
    const { log, backend, clock, timeout, errorOf } = this.#options;
    const record = stamp(draft, id, span.first);
    let isOver = false;
    const wanted = { isGivenUp: () => isOver, ...span };
    return retryWhileUnavailable(
      async (attempt) => {
        if (attempt === 0) return backend.append(log, record, wanted);
        return (await backend.append(log, record, { ...wanted, isRetry: true })) || this.#isThere(id, span.first);
      },
      // A backend that counts answers may have to read before it appends.
      { clock, timeout, errorOf, answers: backend.answers },
    ).finally(() => (isOver = true));
  }

  async #isThere(id: Uint8Array, first: number): Promise<boolean | undefined> {
    const { log, backend } = this.#options;
    for await (const [record] of backend.read(log, first - 1)) {
      if (record === undefined) continue;
      const there = readRecord(record);
      return there.first > first ? undefined : Buffer.compare(there.id, id) === 0;
    }
    return false;
  }

  async #findEnd(): Promise<number> {
    const { log, backend } = this.#options;
    const newest = await this.#read(() => backend.newest(log));
    return newest === undefined ? 0 : readRecord(newest).last;
  }

  /** Runs a read with retries. It may queue behind those of readers, so their answers extend its time limit. */
  #read<T>(work: () => Promise<T>): Promise<T> {
    const { reads: answers } = this.#options;
    return retryWhileUnavailable(counted(work, answers), { ...this.#options, answers });
  }
}
