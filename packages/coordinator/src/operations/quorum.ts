// Counts equal answers of replicas until a quorum is reached or has become impossible, without I/O.
import { isSameValue } from '@muster/rexi';
import type { MissingPart, PartOutcome, PartReply, QuorumResult } from '../contract/results.ts';

/** Equal replies, in order of arrival. */
interface Group<Value> {
  readonly digest: unknown;
  readonly replies: PartReply<Value>[];
}

export interface QuorumState<Value> {
  /** Required number of equal answers. */
  readonly read: number;
  readonly copies: number;
  readonly groups: readonly Group<Value>[];
  readonly missing: readonly MissingPart[];
}

export function quorumOf<Value>(copies: number, read: number): QuorumState<Value> {
  return { read, copies, groups: [], missing: [] };
}

/** Adds an outcome. `agreed`: enough replicas agree. `impossible`: they no longer can. */
export function addOutcome<Value>(
  state: QuorumState<Value>,
  outcome: PartOutcome<Value>,
  digest: (value: Value) => unknown,
): [QuorumState<Value>, decided: 'agreed' | 'impossible' | undefined] {
  const next = outcome.error === undefined ? addReply(state, outcome, digest) : addMissing(state, outcome);
  return [next, decided(next)];
}

/** The answer of the largest group; the oldest one if several are equally large. Undefined: no replica has answered. */
export function resultOf<Value>({ groups, copies, missing }: QuorumState<Value>): QuorumResult<Value> | undefined {
  const best = largest(groups);
  const [first] = best?.replies ?? [];
  if (best === undefined || first === undefined) return undefined;
  const differing = groups.flatMap((group) => (group === best ? [] : group.replies));
  return { value: first.value, agreed: best.replies.length, copies, differing, missing };
}

function addReply<Value>(
  state: QuorumState<Value>,
  reply: PartReply<Value>,
  digestOf: (value: Value) => unknown,
): QuorumState<Value> {
  const digest = digestOf(reply.value);
  const at = state.groups.findIndex((group) => isSameValue(group.digest, digest));
  const group = state.groups[at];
  if (group === undefined) return { ...state, groups: [...state.groups, { digest, replies: [reply] }] };
  const groups = [...state.groups];
  groups[at] = { digest, replies: [...group.replies, reply] };
  return { ...state, groups };
}

function addMissing<Value>(state: QuorumState<Value>, missing: MissingPart): QuorumState<Value> {
  return { ...state, missing: [...state.missing, missing] };
}

function decided<Value>({ read, copies, groups, missing }: QuorumState<Value>): 'agreed' | 'impossible' | undefined {
  const largestSize = largest(groups)?.replies.length ?? 0;
  if (largestSize >= read) return 'agreed';
  const silent = copies - missing.length - groups.reduce((sum, { replies }) => sum + replies.length, 0);
  return largestSize + silent < read ? 'impossible' : undefined;
}

function largest<Value>(groups: readonly Group<Value>[]): Group<Value> | undefined {
  return groups.reduce<Group<Value> | undefined>(
    (best, group) => (best === undefined || group.replies.length > best.replies.length ? group : best),
    undefined,
  );
}
