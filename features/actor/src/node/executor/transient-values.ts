/**
 * Recognizes transient values in a state, which a handler may change without an event because a restart need not keep
 * them.
 */
import { childrenOf, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/**
 * Whether a change only adds, replaces or removes listeners, timers or connections. `values`: the old and the new value
 * under the key, or only one if the key was added or removed.
 */
export function isHarmless(key: unknown, values: readonly unknown[]): boolean {
  if (isLive(key)) return true;
  if (values.some(isLive)) return values.every((value) => isVacant(value) || isLive(value));
  return values.length === 2 && isObject(values[0]) === isObject(values[1]) && values.every(isVacant);
}

export function isVacant(value: unknown): boolean {
  if (!isObject(value)) return value === undefined || value === null;
  return ['list', 'map', 'set'].includes(sortOf(value)) && childrenOf(value)[Symbol.iterator]().next().done === true;
}

/** Whether it is a function or a live object, a record that has one, or a collection of those. */
function isLive(value: unknown): boolean {
  const isItself = (each: unknown): boolean =>
    typeof each === 'function' || (isObject(each) && sortOf(each) === 'live');
  const isEntry = (each: unknown): boolean =>
    isItself(each) || (isObject(each) && sortOf(each) === 'record' && Object.values(each).some(isItself));
  const [first] = isObject(value) && sortOf(value) !== 'record' ? childrenOf(value) : [];
  return isEntry(value) || isEntry(first);
}

/** Whether an instance fills this field when it is first read: it was empty, and is internal, or one method both sets and returns it. */
export function isLazyField(instance: object, name: string, before: unknown): boolean {
  if (before !== undefined && before !== null) return false;
  if (/^[_$]/.test(name)) return true;
  if (!/^\w+$/.test(name)) return false;
  const sets = new RegExp(`this\\.${name}\\s*(\\?\\?|\\|\\|)?=(?!=)`);
  const returns = new RegExp(`return[\\s(]*this\\.${name}\\b|this\\.${name}\\s*(\\?\\?|\\|\\|)=`);
  return methodsOf(instance).some((text) => sets.test(text) && returns.test(text));
}

/** The texts of its methods and getters. */
function methodsOf(object: object): string[] {
  const prototype = Object.getPrototypeOf(object) as object | null;
  if (prototype === null) return [];
  const fields = Object.entries(Object.getOwnPropertyDescriptors(prototype)).filter(([name]) => name !== 'constructor');
  const methods = fields.flatMap(([, field]): unknown[] => Object.values(field));
  return [...methods.filter((method) => typeof method === 'function').map(String), ...methodsOf(prototype)];
}
