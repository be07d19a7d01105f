import { inspect } from 'node:util';
import { ClusterError } from '@muster/rexi';

/** A look at a result may cost as much as the state is large. After so many harmless ones, `apply` is trusted. */
const maxLooks = 100;
/** Number of objects in which a result is searched. */
const maxSearched = 10_000;

/**
 * Finds the mistakes of an `apply` that would lose events without a word. Most results are harmless: an arrow function returns
 * the value of its assignment, and an async function that awaits nothing has changed the state when it returns.
 */
export class ApplyCheck {
  readonly #failed: (error: unknown) => void;
  #looks = 0;

  /** `failed` gets mistakes that show only in the value of a promise. */
  constructor(failed: (error: unknown) => void) {
    this.#failed = failed;
  }

  /** `size`: that of the state before the call. @throws ClusterError `bad_options` */
  returned(result: unknown, state: unknown, size: number): void {
    if (result instanceof Promise) return this.#promised(result, state, size);
    if (Object.is(result, state) || !isSameSort(result, state) || sizeOf(state) !== size) return;
    if (isObject(state) && ((this.#looks += 1) > maxLooks || !isSuccessor(result as object, state))) return;
    throw new ClusterError(
      'bad_options',
      'apply has returned a new state, which Muster does not use. Let init return an object, and change it in place: state.count += 1.',
    );
  }

  #promised(result: Promise<unknown>, state: unknown, size: number): void {
    // Nothing else tells at once whether a promise is settled, and the event must not reach the log if it is not.
    const [, status] = /^\w+ \{\s+<(pending|rejected)>/.exec(inspect(result, { depth: 0 })) ?? [];
    if (status === undefined) {
      result.then((value) => value === undefined || this.returned(value, state, size)).catch(this.#failed);
      return;
    }
    result.catch(() => undefined);
    const text =
      status === 'pending'
        ? 'apply has returned before it was done. It must not await anything: await in the handler, and record what you found.'
        : `apply is async and has failed: ${inspect(result, { depth: 1 })}`;
    throw new ClusterError('bad_options', text);
  }
}

/** The number of items of a collection; 0 for other values. */
export function sizeOf(value: unknown): number {
  if (Array.isArray(value)) return value.length;
  return value instanceof Map || value instanceof Set ? value.size : 0;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function isSameSort(result: unknown, state: unknown): boolean {
  if (!isObject(state)) return typeof result === typeof state;
  return isObject(result) && Object.getPrototypeOf(result) === Object.getPrototypeOf(state);
}

/** Whether `result` has all that the state has, differs from it, and is no part of it. */
function isSuccessor(result: object, state: object): boolean {
  if (Array.isArray(state) || state instanceof Map || state instanceof Set)
    return sizeOf(result) > sizeOf(state) && !mayContain(state, result);
  if (!Object.keys(state).every((key) => Object.hasOwn(result, key))) return false;
  const differs = Object.entries(result).some(([key, value]) => !Object.is(value, Reflect.get(state, key)));
  return differs && !mayContain(state, result);
}

function mayContain(state: object, part: object): boolean {
  const found = new Set<object>([state]);
  for (const object of found) {
    const values: Iterable<unknown> =
      object instanceof Map || object instanceof Set ? object.values() : Object.values(object);
    for (const value of values) if (isObject(value) && !ArrayBuffer.isView(value)) found.add(value);
    if (found.has(part) || found.size > maxSearched) return true;
  }
  return false;
}
