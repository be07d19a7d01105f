import { isDeepStrictEqual, types } from 'node:util';
import { serialize } from 'node:v8';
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
  const at = state.groups.findIndex((group) => isSame(group.digest, digest));
  const group = state.groups[at];
  if (group === undefined) return { ...state, groups: [...state.groups, { digest, replies: [reply] }] };
  const groups = [...state.groups];
  groups[at] = { digest, replies: [...group.replies, reply] };
  return { ...state, groups };
}

/** Before Node 24, no invalid date equals another one. */
function isSame(one: unknown, other: unknown): boolean {
  if (isDeepStrictEqual(one, other)) return true;
  try {
    // The bytes of equal values may differ, since they show how V8 holds a list or a NaN. So they only come last.
    return isDeepStrictEqual(comparable(one), comparable(other)) || serialize(one).equals(serialize(other));
  } catch {
    return false; // There is something that only our own codec can pack.
  }
}

const invalidDate = Symbol('an invalid date');

/** A copy in which all invalid dates are one value. */
function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (types.isDate(value)) return Number.isNaN(value.getTime()) ? invalidDate : value;
  if (Array.isArray(value)) return value.map(comparable);
  if (value instanceof Set) return new Set([...value].map(comparable));
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, comparable(item)]));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, comparable(item)]));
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
