// Heuristics for `ApplyCheck` that tell whether an actor's `apply` has returned a new state, like a reducer, instead of
// changing the state in place.

import { isDeepStrictEqual } from 'node:util';
import type { ApplyText } from './apply-text.ts';
import type { StateFingerprint } from './state-fingerprint.ts';
import { isObject } from './state-fingerprint.ts';

/** A call of `apply` that has changed nothing in the state's fingerprint. */
export interface IdleApply {
  readonly before: StateFingerprint;
  readonly event: unknown;
  readonly result: unknown;
  readonly text: ApplyText;
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Whether `apply` has mistakenly returned the next state, like a reducer, instead of changing it in place. A correct
 * `apply` may have nothing to change either, and may return anything: a part, a default, a summary, a copy, or the
 * event. So the result must be new, be made from the state, and differ from it.
 */
export function isNextState(call: IdleApply): boolean {
  const { before, event, result, text } = call;
  const { state } = before;
  if (isObject(state) ? text.writesState && !text.copiesState : keepsStateElsewhere(text)) return false;
  if (state === null) return isObject(result) && [Object, Array].includes(result.constructor as never);
  if (!isObject(state)) return typeof result === typeof state && !Object.is(result, state);
  if (!isObject(result) || result === event || before.has(result)) return false;
  if (Object.getPrototypeOf(result) !== Object.getPrototypeOf(state) || !before.has(state)) return false;
  if (Array.isArray(state)) return before.isWhole && isNextList(state, result as unknown[], text);
  if (state instanceof Map || state instanceof Set)
    return before.isWhole && isNextCollection(state, result as typeof state);
  return isNextRecord(state as Fields, result as Fields, call);
}

/** Whether the result of an `apply` that cannot change anything looks like a new state, which would be lost. */
export function replacesState(state: unknown, result: unknown, text: ApplyText): boolean {
  if (result === undefined || result === null || isDeepStrictEqual(result, state)) return false;
  if (state === undefined || state === null)
    return isObject(result) || !text.ignoresState || typeof result === 'string';
  if (!isObject(state) || !isObject(result)) return typeof result === typeof state;
  if (tagOf(state) !== tagOf(result)) return false;
  // A spread loses the class.
  return !isDeepStrictEqual({ ...result }, { ...state }) || sortOf(result) === sortOf(state);
}

/** Whether a result that was not refused could be meant as the next state. `isIdle`: the call is known to have changed nothing. */
export function mayBeNextState(state: unknown, result: unknown, text: ApplyText, isIdle: boolean): boolean {
  if (!isObject(state)) return !keepsStateElsewhere(text);
  if (!isObject(result) || tagOf(result) !== tagOf(state)) return false;
  if (tagOf(state) !== tagOf({})) {
    const isPart = text.returnsParts || (text.writesState && !isIdle);
    return (text.copiesState || !isPart) && !isDeepStrictEqual(result, state);
  }
  // Private fields cannot be compared.
  if (sortOf(state) === sortOf(result) && sortOf(state) !== Object.prototype) return true;
  if (isIdle) return !isDeepStrictEqual(result, state);
  // The state may be far larger than the result, so its keys are not read.
  const keys = Object.keys(result);
  const kept = keys.filter((key) => Object.hasOwn(state, key));
  const differs = (key: string): boolean => isNextValue((state as Fields)[key], (result as Fields)[key]);
  return (
    2 * kept.length >= keys.length &&
    (kept.some(differs) || (kept.length < keys.length && (text.copiesState || !text.writesState)))
  );
}

function keepsStateElsewhere(text: ApplyText): boolean {
  return text.ignoresState && text.writes;
}

/** A list may also be what `splice` has removed, or what `map` has made of assignments and calls. */
function isNextList(state: readonly unknown[], result: readonly unknown[], text: ApplyText): boolean {
  if (result.length === 0 || isDeepStrictEqual(result, state)) return false;
  const isLonger = result.length > state.length;
  if (text.copiesState ? text.returnsParts && !isLonger : text.writes || !isLonger) return false;
  if (state.length === 0)
    return result.some((item) => item !== undefined && item !== null && typeof item !== 'boolean');
  const items = new Set(state);
  if (result.some((item) => items.has(item))) return true;
  return result.length === state.length && result.every((item, at) => sortOf(item) === sortOf(state[at]));
}

function isNextCollection<C extends Map<unknown, unknown> | Set<unknown>>(state: C, result: C): boolean {
  if (result.size === 0 || isDeepStrictEqual(result, state)) return false;
  return state.size === 0 || [...result.keys()].some((key) => state.has(key));
}

function isNextRecord(state: Fields, result: Fields, { before, event, text }: IdleApply): boolean {
  const names = namesIn(event);
  const [old, next] = [Object.keys(state), Object.keys(result)];
  const [kept, removed] = [
    old.filter((key) => Object.hasOwn(result, key)),
    old.filter((key) => !Object.hasOwn(result, key)),
  ];
  const added = next.filter((key) => !Object.hasOwn(state, key));
  if (next.length === 0 || !removed.every((key) => names.has(key))) return false;
  // A change may hide in what the fingerprint lacks, so only a shared part proves that this is a copy.
  if (!before.isWhole && !kept.some((key) => isObject(state[key]) && state[key] === result[key])) return false;
  if (kept.some((key) => isNextValue(state[key], result[key]))) return true;
  if (kept.length > 0 && removed.length > 0) return true;
  if (added.length === 0 || removed.length > 0) return false;
  const isMerged =
    !text.writes &&
    (text.copiesState || old.length > 0) &&
    isObject(event) &&
    added.every((key) => Object.hasOwn(event, key)) &&
    Object.keys(event).every((key) => key in result);
  return isMerged || added.some((key) => names.has(key)) || (old.length === 0 && text.copiesState);
}

/** A summary has values of other sorts under the same names: a count for a list, a text for a date. */
function isNextValue(old: unknown, next: unknown): boolean {
  const isAbsent = [old, next].some((value) => value === undefined || value === null);
  return (isAbsent || sortOf(old) === sortOf(next)) && !isDeepStrictEqual(old, next);
}

/** The values of an event, down to its second level, as the keys that they could become. */
function namesIn(event: unknown): ReadonlySet<string> {
  const inner = (value: unknown): unknown[] =>
    isObject(value) && !ArrayBuffer.isView(value) ? Object.values(value) : [value];
  const values = inner(event).flatMap(inner);
  return new Set(values.filter((value) => typeof value === 'string' || typeof value === 'number').map(String));
}

function sortOf(value: unknown): unknown {
  return isObject(value) ? Object.getPrototypeOf(value) : typeof value;
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value);
}
