import { isDeepStrictEqual } from 'node:util';
import type { StatePicture } from './state-picture.ts';
import { isObject } from './state-picture.ts';

/** A call of `apply` that has changed nothing in the picture. */
export interface IdleApply {
  readonly before: StatePicture;
  readonly event: unknown;
  readonly result: unknown;
  /** The text of the function. */
  readonly source: string;
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Whether the result is the next state, as a reducer returns it. A correct `apply` may have nothing to change either, and
 * may return anything: a part, a default, a summary, a copy, or the event. So the result must be new, be made from the state, and differ from it.
 */
export function isNextState(call: IdleApply): boolean {
  const { before, event, result } = call;
  const { state } = before;
  if (state === null) return isObject(result) && [Object, Array].includes(result.constructor as never);
  if (!isObject(state)) return typeof result === typeof state && !Object.is(result, state);
  if (!isObject(result) || result === event || before.has(result)) return false;
  if (Object.getPrototypeOf(result) !== Object.getPrototypeOf(state) || !before.has(state)) return false;
  if (Array.isArray(state)) return before.isWhole && isNextList(state, result as unknown[]);
  if (state instanceof Map || state instanceof Set)
    return before.isWhole && isNextCollection(state, result as typeof state);
  return isNextRecord(state as Fields, result as Fields, call);
}

/** An empty list may be what `splice` has removed, and one of flags what `map` has made of calls. */
function isNextList(state: readonly unknown[], result: readonly unknown[]): boolean {
  if (result.length === 0 || isDeepStrictEqual(result, state)) return false;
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

function isNextRecord(state: Fields, result: Fields, { before, event, source }: IdleApply): boolean {
  const names = namesIn(event);
  const [old, next] = [Object.keys(state), Object.keys(result)];
  const [kept, removed] = [
    old.filter((key) => Object.hasOwn(result, key)),
    old.filter((key) => !Object.hasOwn(result, key)),
  ];
  const added = next.filter((key) => !Object.hasOwn(state, key));
  if (next.length === 0 || !removed.every((key) => names.has(key))) return false;
  // A change may hide in what the picture lacks, so only a shared part proves that this is a copy.
  if (!before.isWhole && !kept.some((key) => isObject(state[key]) && state[key] === result[key])) return false;
  if (kept.some((key) => !isDeepStrictEqual(state[key], result[key]))) return true;
  if (kept.length > 0 && removed.length > 0) return true;
  if (added.length === 0 || removed.length > 0) return false;
  const isMerged =
    isObject(event) &&
    added.every((key) => Object.hasOwn(event, key)) &&
    Object.keys(event).every((key) => key in result);
  return isMerged || added.some((key) => names.has(key)) || (old.length === 0 && spreadsState(source));
}

/** The values of an event, down to its second level, as the keys that they could become. */
function namesIn(event: unknown): ReadonlySet<string> {
  const inner = (value: unknown): unknown[] =>
    isObject(value) && !ArrayBuffer.isView(value) ? Object.values(value) : [value];
  const values = inner(event).flatMap(inner);
  return new Set(values.filter((value) => typeof value === 'string' || typeof value === 'number').map(String));
}

/** An empty state leaves no trace in a copy of it. Then only the text tells: `(state, event) => ({ ...state, … })`. */
function spreadsState(source: string): boolean {
  const [, name] = /^[^(]*\(\s*([\w$]+)/.exec(source) ?? [];
  return [...source.matchAll(/\{\s*\.\.\.([\w$]+)\s*[,}]/g)].some(([, spread]) => spread === name);
}

function sortOf(value: unknown): unknown {
  return isObject(value) ? Object.getPrototypeOf(value) : typeof value;
}
