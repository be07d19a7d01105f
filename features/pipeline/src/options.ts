// The options of `BatchClient` and its methods, and the rules that check them.
import {
  anInteger,
  aText,
  checkOptions,
  ClusterError,
  isObject,
  shown,
  refuseUnknown,
  type Clock,
  type Rule,
  type Rules,
} from '@muster/base';
import type { PartitionOptions } from './catalog/ops.ts';
import { isColumnType, type ColumnType } from './columns/column.ts';
import { BatchError } from './errors.ts';
import type { CallBounds, CatalogHandle } from './link.ts';
import { Room } from './room.ts';
import type { Sampler } from './samplers/sampler.ts';
import { isOptions, type SomeRows } from './some-rows.ts';
import type { BlockStore } from './storage/block-store.ts';
import type { StorageConfig } from './storage/open-storage.ts';

/** Options of `BatchClient.open`. */
export interface BatchClientOptions {
  /** `cluster.actor('catalog', 'NAME')`, the same in jobs with `ctx.cluster`, or `memoryCatalog()`. */
  readonly catalog: CatalogHandle;
  /** Where cells are kept. All clients of a catalog need the same storage. */
  readonly storage: StorageConfig | BlockStore;
  /** The partition of calls that name none. Default: `main`. */
  readonly partition?: string | undefined;
  /** Columns above this size are stored as several objects. A consumer reads whole ones. Default: 1 MiB. */
  readonly blockBytes?: number | undefined;
  /** Memory for objects of which a consumer reads some rows at a time. Default: 64 MiB. */
  readonly cacheBytes?: number | undefined;
  /** The catalog's storage has lost its data, and this one is used from now on. Default: such a storage is refused. */
  readonly replacesLostStorage?: boolean | undefined;
  readonly clock?: Clock | undefined;
}

export interface OpenOptions extends PartitionOptions {
  /** The types of columns. Default: its first put gives a column its type. */
  readonly schema?: Readonly<Record<string, ColumnType>> | undefined;
}

export interface StageOptions extends Pick<ClaimOptions, 'partition' | 'lease' | 'signal'> {
  /** The columns that a row needs, and that the function gets. */
  readonly reads: readonly string[];
  /** Rows of each call, at most. Default: 32. */
  readonly size?: number | undefined;
  /** Calls at the same time. Default: 1. */
  readonly concurrency?: number | undefined;
  /**
   * Milliseconds before a row's second attempt; twice as many before each further one, up to a minute. Default: 1,000.
   */
  readonly backoff?: number | undefined;
  /**
   * Whether a failed row occupies one of the `concurrency` calls during its backoff, so that later rows wait for it.
   * With false, later rows pass it, except while nothing succeeds. Default: true, with a warning.
   */
  readonly ordered?: boolean | undefined;
  /**
   * Called for each failure. If it throws, the stage ends with that error. Default: the first failure is a process
   * warning.
   */
  readonly onError?: ((error: unknown, rows: readonly number[]) => unknown) | undefined;
}

/** Options of `put` of a `BatchClient`. */
export interface BatchPutOptions extends CallBounds {
  readonly partition?: string | undefined;
  /** Existing rows that get these columns. A `meta` or a claim also says their partition. Default: the put makes new rows. */
  readonly rows?: SomeRows | undefined;
  /** A name for this put. However often it is repeated, and by whom, the rows exist once. */
  readonly token?: string | undefined;
  /** The result of `reserve`. If it is enough for the rows, the put does not wait. */
  readonly room?: Room | undefined;
}

/** Options of `reserve` of a `BatchClient`. */
export interface ReserveOptions extends CallBounds {
  readonly partition?: string | undefined;
  /** About how many bytes the rows will have. Default: 0. */
  readonly bytes?: number | undefined;
  /** Milliseconds after which unused room is free again. Default: 60,000. */
  readonly lease?: number | undefined;
}

/** Options of `claim` of a `BatchClient`. */
export interface ClaimOptions extends CallBounds {
  /** The name of the consumer. Each task gets each row once. */
  readonly task: string;
  readonly partition?: string | undefined;
  /** Milliseconds after which the rows go to others, unless they are acknowledged or extended. Default: 60,000. */
  readonly lease?: number | undefined;
  /** Waits until at least this many rows are ready. Default: 1. */
  readonly least?: number | undefined;
  /** Chooses the rows. Default: the oldest. */
  readonly sampler?: Sampler | undefined;
  /** Consumers that work on one step together. Each asks with its own `rank`, from 0 on. Default: 1. */
  readonly ranks?: number | undefined;
  readonly rank?: number | undefined;
  /**
   * The step of these ranks. All that name it get rows that were chosen together, whenever they ask.
   *
   * A rank that asks again for a step that was given back gets a new draw, so let all ranks repeat it, or none. Ranks that share rows
   * share their lease. If one pauses for longer, the others get these rows again, and its claims are empty until it has caught up.
   */
  readonly step?: number | string | undefined;
}

/** Options of `stream` of a `BatchClient`. */
export interface BatchStreamOptions extends Omit<ClaimOptions, 'timeout'> {
  /** Rows of each part. Default: 32. */
  readonly size?: number | undefined;
  /** Rows that are claimed at a time. If they are more than `size`, the reader gets them in several parts. Default: `size`. */
  readonly claimed?: number | undefined;
  /** Claims that are read ahead. Default: 1. */
  readonly prefetch?: number | undefined;
  /** Milliseconds for which a loop waits before a second attempt; twice as many before each further one, up to a minute. Default: 1,000. */
  readonly backoff?: number | undefined;
  /** Whether later rows wait for a part that has failed. With false they pass it, except while nothing succeeds. Default: true, with a warning. */
  readonly ordered?: boolean | undefined;
}

/** Options of `list` of a `BatchClient`. */
export interface BatchListOptions extends CallBounds {
  readonly partition?: string | undefined;
}

/** @throws ClusterError `bad_options` for unknown and wrong options, and for missing ones that are `needed` */
export function checkCall(
  of: string,
  options: object,
  { rules, needed = [] }: { readonly rules: Readonly<Record<string, Rule>>; readonly needed?: readonly string[] },
): void {
  if (options !== undefined || needed.length === 0) {
    mustBeOptions(of, options);
    checkOptions(options, rules, { of });
  }
  for (const name of needed)
    if ((options as Record<string, unknown> | undefined)?.[name] === undefined)
      checkOptions({ [name]: null }, rules, { of });
}

function mustBeOptions(of: string, options: unknown): void {
  if (!isOptions(options))
    throw new ClusterError('bad_options', `The options of ${of} must be an object; got ${shown(options)}.`);
}

/** A copy of the bounds in an object that may have more, as the `ctx` of a job. @throws ClusterError `bad_options` */
export function boundsIn(of: string, options: CallBounds, ...others: readonly string[]): CallBounds {
  mustBeOptions(of, options);
  // A copy of a meta may stand in the place of options.
  if (!('columns' in options)) refuseUnknown(options, ['timeout', 'signal', ...others], of);
  const own = { timeout: options.timeout ?? undefined, signal: options.signal ?? undefined };
  if ((own.timeout ?? own.signal) !== undefined) checkOptions(own, bounds, { of });
  return own;
}

/** A copy of a list of names. @throws BatchError `bad_request` */
export function namesFrom(names: readonly string[], what = 'columns'): string[] {
  const own: unknown[] | undefined = Array.isArray(names) ? [...(names as unknown[])] : undefined;
  if (own?.every((name) => typeof name === 'string') === true) return own;
  throw new BatchError('bad_request', `${what} must be a list of names; got ${shown(names)}`);
}

export const maybeNames = (names: readonly string[] | undefined, what?: string): string[] | undefined =>
  names === undefined ? undefined : namesFrom(names, what);

const positive: Rule = anInteger(1, Number.MAX_SAFE_INTEGER);
const count: Rule = anInteger(0, Number.MAX_SAFE_INTEGER);
const bounds: Rules<CallBounds> = {
  timeout: { holds: (value) => typeof value === 'number' && value >= 0, is: 'a number of milliseconds' },
  signal: { holds: (value) => value instanceof AbortSignal, is: 'an AbortSignal' },
};
const someRows: Rule = {
  holds: (value) => typeof value === 'object' && value !== null && (Symbol.iterator in value || 'rows' in value),
  is: 'row numbers, or what put, list or a claim have returned',
};

export const clientRules: Rules<BatchClientOptions> = {
  catalog: {
    holds: (value) => typeof (value as CatalogHandle | undefined)?.call === 'function',
    is: 'an actor or memoryCatalog()',
  },
  storage: { holds: isObject, is: 'an object with a kind' },
  partition: aText,
  blockBytes: positive,
  cacheBytes: positive,
  replacesLostStorage: { holds: (value) => typeof value === 'boolean', is: 'true or false' },
  clock: { holds: (value) => typeof (value as Clock | null)?.after === 'function', is: 'a clock' },
};
export const partitionRules: Rules<OpenOptions> = {
  schema: {
    holds: (value) => isOptions(value) && Object.values(value).every(isColumnType),
    is: "an object with the type of each column: 'string', 'value', or like 'Float32Array' or 'Float32Array[]'",
  },
  tokens: count,
  rows: positive,
  bytes: positive,
  attempts: positive,
  removeAfter: {
    holds: (value) =>
      Array.isArray(value) && value.every((task) => aText.holds(task) && (task as string).length <= 1_000),
    is: 'a list of tasks',
  },
};
export const putRules: Rules<BatchPutOptions> = {
  ...bounds,
  partition: aText,
  rows: someRows,
  token: aText,
  room: { holds: (value) => value instanceof Room, is: 'what reserve() has returned' },
};
export const reserveRules: Rules<ReserveOptions> = { ...bounds, partition: aText, bytes: count, lease: positive };
export const listRules: Rules<BatchListOptions> = { ...bounds, partition: aText };
export const claimRules: Rules<ClaimOptions> = {
  ...bounds,
  task: aText,
  partition: aText,
  lease: positive,
  least: positive,
  sampler: {
    holds: (value) => isObject(value) && typeof (value as Sampler).choose === 'function',
    is: 'an object with choose(), as groupsOf() makes one',
  },
  ranks: positive,
  rank: count,
  step: { holds: (value) => Number.isFinite(value) || typeof value === 'string', is: 'a number or a text' },
};
export const stageRules: Rules<StageOptions> = {
  reads: {
    holds: (value) => Array.isArray(value) && value.length > 0 && value.every((name) => typeof name === 'string'),
    is: 'a list of one or more columns',
  },
  size: positive,
  concurrency: positive,
  backoff: count,
  ordered: { holds: (value) => typeof value === 'boolean', is: 'true or false' },
  onError: { holds: (value) => typeof value === 'function', is: 'a function' },
  partition: aText,
  lease: positive,
  signal: bounds.signal,
};
const { timeout: _, ...claimed } = claimRules;
export const streamRules: Rules<BatchStreamOptions> = {
  ...claimed,
  size: positive,
  claimed: positive,
  prefetch: count,
  backoff: count,
  ordered: { holds: (value) => typeof value === 'boolean', is: 'true or false' },
};
