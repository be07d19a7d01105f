// The public types of the options that callers pass to requests.
import type { ErrorCode, Trace } from '@muster/base';
import type { MapRunOptions, Selection, SortField, Sorting } from '@muster/rexi';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { Bookmark, PartReply, QuorumResult } from './results.ts';

/** The kinds of request about a node's own state. */
export type NodeQuestion = 'stats' | 'jobs' | 'errors' | 'ping';

/** The job that reports progress or logs a line. */
export interface NoticeSource {
  /** The job's reference. */
  readonly ref: string;
  readonly node: string;
  /** The request's trace with the job's own span; undefined if the request has none. */
  readonly trace: Trace | undefined;
  /**
   * The first and the last hash of the keys for which the job answers, if shards of the map overlap: others may report the same keys, or take
   * its place. Absent: no other job does.
   */
  readonly range?: readonly [first: number, last: number];
}

/** Retries per error code after every replica has been tried. With 0, not even the next replica is tried. */
export type RetryPolicy = { readonly [Code in ErrorCode]?: number };

/** Options of every request. */
export interface RequestOptions {
  /**
   * Aborting it stops the jobs of this request on every node. The error is `cancelled`, with the signal's reason as its cause.
   * @example
   * await cluster.jobs.resize({ image }, { signal: AbortSignal.any([fromRequest(req), closing]) });
   */
  readonly signal?: AbortSignal;
  /**
   * Milliseconds for the whole request, which then fails with `deadline`. With `partial`, you get what has arrived by then. Default: none.
   * @example
   * await cluster.jobs.resize({ image }, { timeout: 5_000 });
   */
  readonly timeout?: number;
  /**
   * Milliseconds without a row, progress or `ctx.ping()`. The silent job is killed and the next replica asked. A wait for a free
   * CPU does not count. Default: none.
   * @example
   * cluster.jobs.search.scatter({ text }, { messageTimeout: 2_000, timeout: 30_000 });
   */
  readonly messageTimeout?: number;
  /**
   * A W3C `traceparent` (with `tracestate`), an id of your own, or both. Jobs see it as `ctx.trace`, each with its own span; errors, progress
   * and logs carry it. Default: none.
   * @example
   * await cluster.jobs.resize({ image }, { trace: { correlationId: 'order-17' } });
   */
  readonly trace?: Trace;
  /**
   * How many more times a part is tried after an error, by its code, even if the job may have begun. The pauses grow from 50 ms to 0.5 s. A job that
   * is `idempotent` or `resumable`, or reads a replica, tries every eligible node each time; 0 forbids even the next one. Default: any other
   * job runs at most once.
   * @example
   * await cluster.jobs.resize({ image }, { retry: { overloaded: 3 } });
   */
  readonly retry?: RetryPolicy;
  /**
   * Never two attempts of a part at once: the next one starts when the one before is surely dead, which takes up to 6 s if its node is
   * lost. Default: false.
   */
  readonly exclusive?: boolean;
  /**
   * Runs all parts, retries and child jobs on the release with this name, or with `'same'` on any one. The request waits for nodes that have it,
   * for half of its `timeout` or else 5 s. Then it fails with `unavailable` and the detail `release`, as does a part whose last
   * such node reloads before the job begins. Actors and queued jobs run on the release of their node. Default: releases may mix.
   */
  readonly release?: string;
  /** 0 to 255. Higher ones run first within a lane. Default 128. */
  readonly priority?: number;
  /**
   * Records who was asked, when and why, and how it ended. A function gets the plan when the request is over; with `true` it is the stream's
   * `plan`. Default: nothing is recorded.
   * @example
   * await cluster.jobs.resize({ image }, { explain: (plan) => console.log(String(plan)) });
   */
  readonly explain?: true | ((plan: RequestPlan) => void);
  /**
   * Gets what jobs report with `ctx.progress(value)`.
   * @example
   * cluster.jobs.search.scatter({ text }, { onProgress: progressBar({ label: 'search' }).onProgress });
   */
  readonly onProgress?: (value: unknown, part: number | string | undefined, from: NoticeSource) => void;
  /** Gets what jobs write with `ctx.log(message, fields)`, as `{ message, fields }`. */
  readonly onLog?: (line: unknown, part: number | string | undefined, from: NoticeSource) => void;
}

/** Where one call or stream runs. */
export type TargetOptions =
  | {
      /** Runs on a replica of this shard. Give at most one of `shard`, `node` and `key`. Default: the node that is expected to finish first. */
      readonly shard?: number | string;
      readonly node?: never;
      readonly key?: never;
    }
  | {
      readonly shard?: never;
      /** Runs on the node with this id. */
      readonly node?: string;
      readonly key?: never;
    }
  | {
      readonly shard?: never;
      readonly node?: never;
      /**
       * Runs where this key belongs: on its shard of a ring. Without a shard map, equal keys go to the same node (rendezvous hashing), and to
       * the next one while that is down.
       */
      readonly key?: string | Uint8Array;
    };

/** Nodes that the coordinator dials at a loopback address, or nodes with these labels. */
export type Preference = 'local' | Readonly<Record<string, string>>;

/** Which replicas are asked first. */
interface Preferring {
  /**
   * Nodes that match the first preference come before those that match the next, and all others last. Among equals, the node that is expected
   * to finish first is asked. Without a shard map, a `key` still goes to its own node. Default: none.
   * @example
   * cluster.jobs.search.scatter({ text }, { prefer: ['local', { zone: 'north' }] });
   */
  readonly prefer?: readonly Preference[];
}

/**
 * `result: 'auto'` returns values of up to this many packed bytes directly. Up to four times as many, a key and a fetch
 * cost about as much.
 */
const inlineBytes = 65_536;

/** Values of up to so many packed bytes are returned as they are, larger ones by reference. */
export interface InlineUpTo {
  /** 0 to 16,711,680. */
  readonly inlineUpTo: number;
}

/** The largest packed size at which a value is returned directly. Undefined: any. */
export function inlineUpToOf(result: CallOptions['result']): number | undefined {
  if (result === 'key') return 0;
  if (result === 'auto') return inlineBytes;
  return typeof result === 'object' ? result.inlineUpTo : undefined;
}

/** For requests that run a function several times. It is apart from their options, whose types promise plain values. */
export interface ByKey<Result = CallOptions['result']> {
  /**
   * As for a call: `key` leaves each value at its node and returns a reference, and `auto` does so above 64 KiB. A map then makes no batches.
   * @example
   * const reports = await cluster.jobs.report.all({ year: 2026 }, { result: 'key' });
   */
  readonly result: Result;
}

/**
 * Options of one call.
 * @example
 * await cluster.jobs.resize({ image }, { timeout: 5_000, node: 'a' });
 */
export type CallOptions = RequestOptions &
  TargetOptions &
  Preferring & {
    /**
     * `key` leaves the value at its node and returns a reference. `{ inlineUpTo }` does so if the value has more packed bytes than that; `auto`
     * means 64 KiB. Default `value`.
     * @example
     * const report = await cluster.jobs.report({ year: 2026 }, { result: 'key' });
     * const rows = await report.get();
     */
    readonly result?: 'value' | 'key' | 'auto' | InlineUpTo;
  };

/**
 * Options of `map`. `timeout`, `retry` and the others of a request are for each item; `signal` ends the whole map.
 * @example
 * cluster.jobs.thumbnail.map(files, { concurrency: 8, ordered: false, retry: { job_failed: 2 } });
 */
export interface MapOptions<Item = unknown> extends MapRunOptions, Omit<RequestOptions, 'explain'>, Preferring {
  /** Runs all items on this node. Default: each on the node that is expected to finish it first. */
  readonly node?: string;
  /** Gives each item a key, which places it as it would a call: at one replica of its shard. Such items are sent without batches. */
  key?(this: void, item: Item): string | Uint8Array;
}

/** Options of `hedged`. */
export type HedgedOptions = CallOptions & {
  /** The greatest share of all requests of a job that may ask a second replica, 0 to 1. Default 0.05. */
  readonly share?: number;
  /** Milliseconds until the second replica is asked. Default: the time in which 95 of 100 recent requests of this job were answered. */
  readonly after?: number;
};

/** The replicas of a shard, the nodes for a key, best first, or all nodes. */
type ReplicaOptions =
  | {
      /** Asks the replicas of this shard. Give at most one of `shard` and `key`. Default: all nodes. */
      readonly shard?: number | string;
      readonly key?: never;
    }
  | {
      readonly shard?: never;
      /** Asks the nodes for this key, best first. */
      readonly key?: string | Uint8Array;
    };

/** Options of `quorum`. */
export type QuorumOptions<Value> = RequestOptions &
  ReplicaOptions &
  Preferring & {
    /** How many answers must be equal. Default: more than half of the replicas. */
    readonly read?: number;
    /** How many replicas are asked, best first. Default: all. */
    readonly copies?: number;
    /** The key by which answers are compared: one of their fields, or what this function returns. Default: the whole answer. */
    readonly digest?: (keyof Value & string) | ((value: Value) => unknown);
    /** Called once if some answers differed from the result, so that you can repair those replicas. */
    readonly onDiffering?: (differing: readonly PartReply<Value>[], result: QuorumResult<Value>) => void;
    /** Return the most frequent answer, even if there are too few of it. Default: throw. */
    readonly partial?: boolean;
  };

/** The parts of a request: one job runs for each. */
interface Scattered {
  /**
   * One job for each shard (the default with a shard map), for each node (the default without one), or for these shards.
   * @example
   * cluster.jobs.search.scatter({ text }, { over: 'nodes' });
   */
  readonly over?: 'shards' | 'nodes' | readonly (number | string)[];
  /**
   * One job for each value of this list, on the node that is expected to finish it first. The job finds its value in `ctx.part`; answers and
   * errors name its index. If a node fails, its parts go to other nodes.
   * @example
   * await cluster.jobs.resize.all({ width: 320 }, { parts: ['cat.png', 'dog.png'] });
   */
  readonly parts?: readonly unknown[];
}

/** Options of `all`. */
export interface AllOptions extends RequestOptions, Preferring, Scattered {
  /** Return failed parts with their `error`. Default: throw. */
  readonly partial?: boolean;
  /** Ends after so many answers. Default: none. */
  readonly limit?: number;
}

/** Options of `broadcast`. */
export interface BroadcastOptions extends RequestOptions {
  /** Return nodes without an answer as `missing`. Default: throw when all others have answered. */
  readonly partial?: boolean;
}

/**
 * Options of `stream`.
 * @example
 * cluster.jobs.lines.stream({ file: 'a.log' }, { node: 'a', limit: 100 });
 */
export type StreamOptions = RequestOptions &
  TargetOptions &
  Preferring & {
    /** Stops the job after so many rows. Default: none. */
    readonly limit?: number;
    /** Continues after the rows of an earlier request: its `rows.bookmark` or `rows.pageToken()`. The job must be declared `resumable`. */
    readonly startAfter?: Bookmark | string | null | undefined;
  };

/** Options of a call to an actor: those of any call, except the target. */
export type ActorCallOptions = Omit<RequestOptions, 'release'> &
  Pick<CallOptions, 'result'> & {
    /**
     * A name for this message to a durable actor, of 1 to 256 bytes. A later call of the same handler with the same key is not handled
     * again, and gets the same reply. An actor remembers its latest 10,000 keys for 24 hours, and 16 MiB of their replies. A repetition whose
     * reply is gone, or had an owned or borrowed object, fails with `job_failed` and the `detail` `forgotten`. Default: none.
     */
    readonly idempotencyKey?: string | undefined;
  };

/** Options of a stream from an actor. */
export type ActorStreamOptions = Omit<RequestOptions, 'release'> & Pick<StreamOptions, 'limit'>;

/** Compares two rows, or their keys. Negative: `a` comes first. */
export type Compare<T> = (a: T, b: T) => number;

export type { Collation } from '@muster/rexi';

/**
 * Merges the rows of all parts into one ordered stream. Each part must already yield its rows in this order. Give `by`, a field or several,
 * or `compare`, a comparison function. Without both, the rows themselves are the keys.
 */
export type MergeBy<T> = Pick<Sorting, 'direction'> & {
  /**
   * Declares that no two rows are equal in this order, also across shards. A bookmark or token then holds one position, and every shard gets
   * the same `ctx.startAfter`: the caller's last row, which may be of another shard. A tie, or a row that is not behind that one, ends the
   * request with `bad_options`. With `partial`, later pages do not bring back the rows of a missing shard. Default: a position for each shard.
   */
  readonly unique?: boolean;
} & (
    | (Omit<Sorting, 'direction'> & {
        /**
         * The field to order by, or several. The other options are the defaults of each. Absent: the rows themselves are the keys.
         * @example
         * cluster.jobs.offers.merge(undefined, { by: [{ field: 'price', direction: 'desc', nulls: 'first' }, 'id'] });
         */
        readonly by?: (keyof T & string) | readonly ((keyof T & string) | SortField<keyof T & string>)[];
      })
    | {
        /** A comparison function. */
        readonly compare: Compare<T>;
        readonly by?: never;
        readonly nulls?: never;
        readonly locale?: never;
      }
  );

/**
 * Options of `scatter`.
 * @example
 * cluster.jobs.search.scatter({ text }, { merge: { by: 'time' }, limit: 100, timeout: 5_000 });
 */
export interface ScatterOptions<Row> extends RequestOptions, Preferring, Scattered {
  /**
   * Returns rows in one order, in which each job must yield them. Default: rows come as they are found.
   * @example
   * cluster.jobs.search.scatter({ text }, { merge: { by: 'time', direction: 'desc' } });
   */
  readonly merge?: MergeBy<Row>;
  /** Stops all jobs after so many rows. Default: none. */
  readonly limit?: number;
  /** Leaves out so many rows first. Default: none. */
  readonly skip?: number;
  /** Continues after the rows of an earlier request: its `rows.bookmark` or `rows.pageToken()`. The job must be declared `resumable`. */
  readonly startAfter?: Bookmark | string | null | undefined;
  /** Asks all replicas of a shard at once and keeps the first that is ready. Default: one after the other. */
  readonly race?: boolean;
  /**
   * Returns the rows that there are, and the failed parts in `rows.missing`. Default: throw.
   * @example
   * const rows = cluster.jobs.search.scatter({ text }, { partial: true, timeout: 300 });
   * const found = await rows.toArray();
   * console.log(found.length, rows.missing.length);
   */
  readonly partial?: boolean;
}

/** Options of `cover`. `race` is the default here, unless `exclusive` is set. */
export type CoverOptions<Row> = Omit<ScatterOptions<Row>, 'over' | 'parts'>;

/** Options of `unordered`. */
export type UnorderedOptions = Omit<ScatterOptions<unknown>, 'merge'>;

/** Options of `merge`. */
export type MergeOptions<Row> = Omit<ScatterOptions<Row>, 'merge'> & MergeBy<Row>;

/** Options of everything that is reduced. */
type ReducedParts = Omit<ScatterOptions<unknown>, 'merge' | 'limit' | 'skip' | 'startAfter'>;

/**
 * Options of `reduce` with a function of your own.
 * @example
 * await cluster.jobs.countFiles.reduce({ folder }, { initial: 0, reduce: (sum, n) => sum + n });
 */
export interface FoldOptions<Row, Result> extends ReducedParts {
  readonly initial: Result;
  /** Adds one row, or one value, to the result. */
  readonly reduce: (result: Result, row: Row) => Result;
}

/**
 * Options of `reduce` for jobs that yield `partials`.
 * @example
 * await cluster.jobs.byCountry.reduce(undefined, { groupLevel: 1 });
 */
export interface GroupsOptions<Results = Readonly<Record<string, unknown>>>
  extends ReducedParts, Selection<keyof Results & string> {
  /** How many elements of the key make a group: 1 of `[continent, country]` groups by continent, 0 puts all rows together. Default: all. */
  readonly groupLevel?: number;
  /** The most groups that are held here; with more, the request fails with `limit`. Default 100,000. */
  readonly maxGroups?: number;
  /** Combines two results of a measure that the job has defined itself. */
  readonly combine?: { readonly [Name in keyof Results]?: (a: Results[Name], b: Results[Name]) => Results[Name] };
}

/**
 * Options of `groups`. Without `orderBy` and `limit`, groups come in no particular order.
 * @example
 * cluster.jobs.byCustomer.groups(undefined, { where: [['orders', '>', 1]], orderBy: [0] });
 */
export type GroupStreamOptions<Results = Readonly<Record<string, unknown>>> = Omit<
  GroupsOptions<Results>,
  'partial' | 'maxGroups' | 'combine'
>;
