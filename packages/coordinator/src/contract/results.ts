import type { MissingPart } from '../request/exit-error.ts';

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

/** Separates replies from missing parts. */
export function separate<Value>(outcomes: readonly PartOutcome<Value>[]): {
  readonly replies: PartReply<Value>[];
  readonly missing: MissingPart[];
} {
  const replies: PartReply<Value>[] = [];
  const missing: MissingPart[] = [];
  for (const outcome of outcomes) {
    if (outcome.error === undefined) replies.push(outcome);
    else missing.push(outcome);
  }
  return { replies, missing };
}
