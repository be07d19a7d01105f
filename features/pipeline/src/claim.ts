// `Claim` is a consumer's handle on the rows that it has leased from a pipeline's catalog: it reads their cells, adds
// columns, and acknowledges or returns them. The functions after it renew the lease and handle retries, for consumer
// loops.

import { shown, whenAborted, type Clock, type Timer } from '@muster/base';
import { shortened } from '@muster/base/text';
import type { Change, Claimed } from './catalog/ops.ts';
import { defaultAttempts } from './catalog/partition.ts';
import { countOf, eachOf, type Runs } from './catalog/runs.ts';
import type { Column, Columns } from './columns/column.ts';
import { asideWarning, BatchError, reasonOf } from './errors.ts';
import type { CallBounds, CatalogLink } from './link.ts';
import { BatchMeta } from './meta.ts';
import { boundsIn } from './options.ts';
import { rowMetrics } from './row-metrics.ts';
import type { Remaining } from './seen-rows.ts';
import { handedOut, isOptions, originOf, rowsIn, runsFrom, type Holder, type SomeRows } from './some-rows.ts';
import type { StorageManager } from './storage/storage-manager.ts';

/** The partition that some rows name, if they do. */
export function partitionOf(rows: SomeRows | undefined): string | undefined {
  return (
    (rows instanceof Claim ? rows.meta : (rows as Partial<BatchMeta> | undefined))?.partition ??
    originOf(rows)?.partition
  );
}

const areRows = (value: unknown): boolean =>
  typeof value === 'number' ||
  (typeof value === 'object' &&
    value !== null &&
    !(value instanceof Error) &&
    (Symbol.iterator in value || 'rows' in value));

/** Characters of the reason for a failure that the catalog keeps. */
const longestReason = 1_000;

/** Rows for `nack` of which any may be the bad one. */
export class SuspectRows {
  readonly rows: Runs;

  constructor(meta: BatchMeta) {
    this.rows = handedOut({ rows: [...meta.rows] }).rows;
  }
}

/** The task and claim that hold these rows. */
export const holderOf = (rows: SomeRows | undefined): Holder | undefined =>
  originOf(rows instanceof Claim ? rows.meta : rows)?.holder;

const partsOf = new WeakMap<Claim, ClaimParts>();

export interface ClaimParts {
  readonly partition: string;
  readonly task: string;
  readonly claimed: Claimed;
  readonly rank: number;
  readonly step?: string | undefined;
  readonly link: CatalogLink;
  readonly storage: StorageManager;
}

/** Rows that this consumer has until it says how they ended, or until the lease is over. */
export class Claim {
  /** Where the cells are. You can pass it to a job, which reads them there. */
  readonly meta: BatchMeta;
  /** Its number in the catalog. */
  readonly id: number;
  readonly #parts: ClaimParts;
  /** How many calls have given each row back. Others may have it now. */
  readonly #returned: Map<number, number> = new Map();

  constructor(parts: ClaimParts) {
    const { claim, rows, columns, notes } = parts.claimed;
    this.id = claim;
    this.meta = handedOut(
      { partition: parts.partition, rows: [...rows], columns, ...(notes && { notes }) },
      { task: parts.task, claim },
    );
    this.#parts = parts;
    partsOf.set(this, parts);
  }

  get count(): number {
    return BatchMeta.count(this.meta);
  }

  /** How often a row was tried, this time included. */
  attempt(row: number): number {
    return this.#parts.claimed.attempts.find(([failed]) => failed === row)?.[1] ?? 1;
  }

  /** Reads the cells. @throws BatchError */
  async get(bounds: CallBounds = {}): Promise<Record<string, Column>> {
    return await this.#parts.storage.getCurrent(this.meta, boundsIn('get', bounds));
  }

  /**
   * Adds columns to these rows. Default: all. They become visible before the rows are acknowledged.
   * @throws BatchError `expired` if the lease is over, or the rows were given back, or acknowledged and the task was reset
   */
  async put(
    columns: Columns,
    some: Iterable<number> | BatchMeta | (CallBounds & { readonly rows?: Iterable<number> | undefined }) = {},
  ): Promise<BatchMeta> {
    const { partition } = this.meta;
    const named = rowsIn(some);
    const { token, rows: inner } = some as { readonly token?: string; readonly rows?: SomeRows };
    for (const each of [some as SomeRows, inner]) this.#mustBeHere(each);
    const { timeout, signal } = isOptions(some) ? boundsIn('put', some as CallBounds, 'rows', 'token') : {};
    const rows = named ?? [...this.meta.rows];
    const own = named && new Set(this);
    const check = (): void => {
      if (own === undefined && this.#returned.size === 0) return;
      for (const row of eachOf(rows)) {
        if (own?.has(row) === false) throw new BatchError('bad_request', `claim ${this.id} does not have row ${row}`);
        if ((this.#returned.get(row) ?? 0) > 0)
          throw new BatchError('expired', `claim ${this.id} has given row ${row} back`);
      }
    };
    check();
    const { storage, task, step } = this.#parts;
    return storage.putData(columns, { partition, rows, claim: this.id, task, step, token, timeout, signal, check });
  }

  /** The rows are done: this task never gets them again. Default: all. @throws BatchError `expired` if the lease is over */
  async ack(rows?: SomeRows): Promise<void> {
    const { link, storage, rank } = this.#parts;
    await storage.remove(await link.ask({ op: 'ack', claim: this.id, rows: this.#runsOf(rows), rank }));
  }

  /** The rows have failed. Another consumer gets them, until they have failed too often. Default: all. @throws BatchError */
  async nack(reason?: string, rows?: SomeRows): Promise<void> {
    const { partition, task } = this.#parts;
    if (areRows(reason))
      throw new BatchError('bad_request', `nack takes a reason first, and then rows; got ${shown(reason)}`);
    const failed = this.#runsOf(rows);
    await this.#giveBack({
      rows: failed,
      ...(rows instanceof SuspectRows && { spares: true }),
      reason: reason === undefined || reason === null ? undefined : shortened(reasonOf(reason), longestReason),
    });
    rowMetrics.failed(partition, task, countOf(failed ?? this.meta.rows));
  }

  /** Gives rows back that were not tried: another consumer gets them, and no attempt is counted. Default: all. */
  async release(rows?: SomeRows): Promise<void> {
    await this.#giveBack({ rows: this.#runsOf(rows), isUntried: true });
  }

  #runsOf(some: SomeRows | undefined): Runs | undefined {
    this.#mustBeHere(some);
    return some === undefined ? undefined : runsFrom(some);
  }

  /** Refuses rows of another partition, which have the same numbers. */
  #mustBeHere(some: SomeRows | undefined): void {
    const [named, { partition }] = [partitionOf(some), this.#parts];
    if (named !== undefined && named !== partition)
      throw new BatchError('bad_request', `claim ${this.id} has rows of "${partition}", not of ${shown(named)}`);
  }

  /** The rows count as given back from the call on, also if its answer is lost, unless the catalog refuses it. */
  async #giveBack(call: Omit<Extract<Change, { op: 'nack' }>, 'op' | 'claim'>): Promise<void> {
    const rows = [...(call.rows ?? this.meta.rows)];
    const count = (by: number): void => {
      for (const row of eachOf(rows)) this.#returned.set(row, (this.#returned.get(row) ?? 0) + by);
    };
    count(1);
    try {
      const { link } = this.#parts;
      const aside = await link.ask({ op: 'nack', claim: this.id, ...call });
      if (aside) link.warn(...asideWarning(aside));
    } catch (error) {
      if (error instanceof BatchError && error.code === 'bad_request') count(-1);
      throw error;
    }
  }

  /** The lease lasts `ms` from now on. @throws BatchError `expired` if it is over */
  async extend(ms: number): Promise<void> {
    await this.#parts.link.ask({ op: 'extend', claim: this.id, lease: ms });
  }

  /** For `for (const row of claim)`: the numbers of the rows. */
  [Symbol.iterator](): Iterator<number> {
    return eachOf(this.meta.rows);
  }
}

/** Whether some of its rows have failed before. */
export const isRetry = (claim: Claim): boolean => partsOf.get(claim)?.claimed.attempts.length !== 0;

export const isLastAttempt = (claim: Claim, row: number): boolean =>
  claim.attempt(row) >= (partsOf.get(claim)?.claimed.maxAttempts ?? defaultAttempts);

/** Reports that the work on rows that have failed before begins. While they only wait, they lose no attempt. */
export async function beginRetry(claim: Claim, lease: number): Promise<void> {
  if (isRetry(claim)) await partsOf.get(claim)?.link.ask({ op: 'extend', claim: claim.id, lease, begins: true });
}

/**
 * Releases the rows that others have removed, or whose cells they have removed. Returns the rest.
 * @throws `error` if no row is gone
 */
export async function withoutGone(
  claim: Claim,
  meta: BatchMeta,
  remaining: Remaining,
  error: unknown,
): Promise<BatchMeta> {
  const rest = await remaining(meta);
  if (!(await releaseGone(claim, meta, rest))) throw error;
  return rest;
}

/** Gives the rows of `meta` back that `rest` lacks. Returns whether there were any. */
export async function releaseGone(claim: Claim, meta: BatchMeta, rest: BatchMeta): Promise<boolean> {
  const left = new Set(BatchMeta.rows(rest));
  const gone = BatchMeta.rows(meta).filter((row) => !left.has(row));
  if (gone.length > 0) await claim.release(gone);
  return gone.length > 0;
}

/** Milliseconds of work after which a loop yields to timers and messages. */
const yieldMs = 10;

/**
 * Returns a function that yields to the event loop, for a loop to await between its parts. If these never wait for anything, no lease would be
 * extended, and no signal aborted.
 */
export function loopYielder(clock: Clock): () => Promise<void> | undefined {
  /** When the timer should run. Infinity: it has. */
  let due = Infinity;
  let timer: Timer | undefined;
  const plan = (): undefined => {
    timer?.cancel();
    due = clock.now() + yieldMs;
    timer = clock.after(yieldMs, () => (due = Infinity));
  };
  return () => {
    if (due === Infinity) return plan();
    if (clock.now() <= due) return undefined;
    // Yield twice: after an I/O callback, the first `soon` runs before the timers.
    return new Promise<void>((resolve) => clock.soon(() => clock.soon(resolve))).then(plan);
  };
}

/** Extends the lease of a claim again and again, until `end`, or until its client is closed. A drain gives the rows back. */
export function renew(
  claim: Claim,
  { clock, lease, closed }: { readonly clock: Clock; readonly lease: number; readonly closed: AbortSignal },
): { end(): void } {
  let timer: Timer;
  const plan = (): void => {
    timer = clock.after(lease / 3, () => {
      if (closed.aborted) return;
      plan();
      // If it is too late, the acknowledgement says so.
      claim.extend(lease).catch(() => undefined);
    });
  };
  plan();
  const { link } = partsOf.get(claim) as ClaimParts;
  link.renewed.set(claim.id, closed);
  const forget = whenAborted(link.drained, () => {
    link.halt();
    claim.release().catch(() => undefined); // Otherwise they return when the lease ends.
  });
  return { end: () => (link.renewed.delete(claim.id), forget(), timer.cancel()) };
}
