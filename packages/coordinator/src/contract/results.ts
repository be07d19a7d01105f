// The public types of the results that requests return.
import type { ClusterError } from '@muster/base';
import type { RowReader } from '@muster/rexi';
import type { GroupKey } from '@muster/rexi/reduction';
import type { RequestPlan } from '../explain/request-plan.ts';

/** A part of a request without an answer. */
export interface MissingPart {
  readonly shard: number | string | undefined;
  readonly error: ClusterError;
  readonly value?: undefined;
}

/** The reply of one part of a request. */
export interface PartReply<Value> {
  /** The part's shard, or the node's name if the parts are nodes. */
  readonly shard: number | string | undefined;
  /** The node that answered. */
  readonly node: string;
  readonly value: Value;
  readonly error?: undefined;
}

/** A part's reply, or its error. */
export type PartOutcome<Value> = PartReply<Value> | MissingPart;

/** An item of a map with its value, or with its error. `index` counts the items from 0. */
export type MapOutcome<Item, Value> = { readonly index: number; readonly item: Item } & (
  { readonly value: Value; readonly error?: undefined } | { readonly error: ClusterError; readonly value?: undefined }
);

/** The result of a broadcast. */
export interface BroadcastResult<Value> {
  /** Number of asked nodes. */
  readonly nodes: number;
  /** Number of nodes that replied. */
  readonly replied: number;
  /** In order of arrival. */
  readonly replies: readonly PartReply<Value>[];
  /** Nodes without a reply, with their errors. */
  readonly missing: readonly MissingPart[];
}

/** The answer that enough replicas agree on. */
export interface QuorumResult<Value> {
  readonly value: Value;
  /** Number of replicas with this answer. Only with `partial` can it be less than `read`. */
  readonly agreed: number;
  /** Number of asked replicas. */
  readonly copies: number;
  /** Other answers that had arrived by then. */
  readonly differing: readonly PartReply<Value>[];
  /** Replicas that had failed by then. */
  readonly missing: readonly MissingPart[];
}

/** Rows with the same key, combined over all parts. */
export interface Group<Key = GroupKey, Results = Readonly<Record<string, unknown>>> {
  readonly key: Key;
  readonly value: Results;
}

/** The result of a request with `partial`. */
export interface PartialResult<Value> {
  readonly value: Value;
  /** Parts without an answer, with their errors. */
  readonly missing: readonly MissingPart[];
}

/** Where one part of a request resumes. */
export interface Position {
  readonly shard: number | string | undefined;
  /** The shard's range. It identifies the part if the shard was split meanwhile. */
  readonly range?: readonly [unknown, unknown] | undefined;
  /** The last delivered row. If JSON would change it, copies of the position have it only in packed form. */
  readonly after: unknown;
}

/**
 * Where a request resumes: after the last delivered row of each part. It is plain data and can be stored as JSON, whatever values the rows have. The
 * new request may reach other replicas, and shards may have been split meanwhile.
 */
export interface Bookmark {
  /** Parts that have delivered a row. All other parts start from the beginning. */
  readonly parts: readonly Position[];
  /** Names the order of a `unique` merge. There is one position then, which holds for all parts. */
  readonly unique?: string;
}

/** The result of `groups`. */
export type GroupStream<Item = Group> = RowReader<Item> & {
  /** The plan of the request so far, with `explain`. */
  readonly plan?: RequestPlan | undefined;
};

/** The current load of a coordinator, and the resources that it holds. */
export interface ClusterLoad {
  /** Requests in flight, and requests that wait for one of them to end. */
  readonly running: number;
  readonly waiting: number;
  /** Open streams, of all requests. */
  readonly streams: number;
  /** Bytes that nodes may send beyond what was read: the windows of all streams. */
  readonly granted: number;
  /** Bytes that have come and were not read, and the most that there ever were. */
  readonly held: number;
  readonly peak: number;
  /** The most bytes that all streams together may hold. */
  readonly budget: number;
}
