import { types } from 'node:util';

let mode: boolean | undefined;

/**
 * Says whether the values that `run` packs at once may change their form: instances become plain data. That suits what a job takes and gives.
 * It is off by default, since stored state must come back as it was. The outermost call decides.
 */
export function withConversion<T>(isOn: boolean, run: () => T): T {
  const outer = mode;
  mode ??= isOn;
  try {
    return run();
  } finally {
    mode = outer;
  }
}

export function isConverting(): boolean {
  return mode === true;
}

/** Whether `toJSON` says what it stands for. Subclasses of Date and Buffer only inherit that, and a query that nobody has awaited is no result. */
export function hasJsonForm(value: object): value is { toJSON(): unknown } {
  return has(value, 'toJSON') && !has(value, 'then') && !types.isDate(value) && !ArrayBuffer.isView(value);
}

/** By convention, such a field is a library's own, like the parsers in a result of pg. */
export function isInternal(field: string): boolean {
  return field.startsWith('_');
}

/** Whether an internal field is machinery, with functions in its first levels, and not data such as an `_id`. */
export function holdsCode(value: unknown, levels: number = 3): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'function';
  if (levels === 0 || hasJsonForm(value) || ArrayBuffer.isView(value)) return false;
  return Object.values(value).some((item) => holdsCode(item, levels - 1));
}

/** Why the fields or elements of an instance do not say what it is. Undefined: they do. */
export function flawOf(value: object, prototype: object): string | undefined {
  if (has(value, 'then')) return 'it was not awaited';
  const fields = Object.keys(value);
  if (Array.isArray(value)) return fields.length > value.length ? 'it has fields beside its elements' : undefined;
  const isOrdinary = Object.prototype.toString.call(value) === '[object Object]';
  if (!isOrdinary || [Symbol.iterator, Symbol.asyncIterator, 'emit'].some((name) => has(value, name)))
    return 'it is more than its fields';
  // Parsers of query strings make dictionaries without a class, which may well be empty.
  if (fields.every(isInternal) && 'constructor' in prototype) return 'it has no public fields';
  if (!flaws.has(prototype)) flaws.set(prototype, flawOfClass(prototype));
  return flaws.get(prototype);
}

const flaws: WeakMap<object, string | undefined> = new WeakMap();

/** Only the source of a class shows its private fields, also after a compiler has moved them to a WeakMap. */
const privateField = /this\.#|__classPrivateField|__private(?:Add|Get)/;

function flawOfClass(prototype: object | null): string | undefined {
  // That is `Object.prototype`, of any realm.
  if (prototype === null || Object.hasOwn(prototype, 'isPrototypeOf')) return undefined;
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (typeof value !== 'function' && !isInternal(name))
      return `its getter or inherited field "${name}" would be lost`;
    if (name === 'constructor' && privateField.test(String(value))) return 'its private fields would be lost';
  }
  return flawOfClass(Object.getPrototypeOf(prototype) as object | null);
}

function has(value: object, method: string | symbol): boolean {
  return typeof Reflect.get(value, method) === 'function';
}
