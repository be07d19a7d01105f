// Decides whether an instance of a class in a job's arguments or result can be sent as plain data, and extracts that
// data. An instance that would lose something, such as private fields, is reported instead.
import { ClusterError } from '@muster/base';
import { types } from 'node:util';

let mode: boolean | undefined;

/**
 * Sets whether class instances become plain data in the values that `run` packs synchronously. That suits the arguments and
 * results of jobs. It is off by default, since stored state must come back as it was. The outermost call decides.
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

/**
 * Whether `toJSON` defines the value's plain form. Subclasses of Date and Buffer only inherit that, and an unawaited query is no
 * result.
 */
export function hasJsonForm(value: object): value is { toJSON(): unknown } {
  return has(value, 'toJSON') && !has(value, 'then') && !types.isDate(value) && !ArrayBuffer.isView(value);
}

/** By convention, such a field is a library's own, like the parsers in a result of pg. */
function isInternal(field: string): boolean {
  return field.startsWith('_');
}

/** Whether an internal field is machinery, with functions in its first levels, and not data such as an `_id`. */
function holdsCode(value: unknown, levels: number = 3): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'function';
  if (levels === 0 || hasJsonForm(value) || ArrayBuffer.isView(value)) return false;
  return Object.values(value).some((item) => holdsCode(item, levels - 1));
}

/** Why the fields or elements of an instance do not represent it fully. Undefined: they do. */
export function flawOf(value: object, prototype: object): string | undefined {
  if (has(value, 'then')) return 'it was not awaited';
  const fields = Object.keys(value);
  if (Array.isArray(value)) return fields.length > value.length ? 'it has fields beside its elements' : undefined;
  const isOrdinary = Object.prototype.toString.call(value) === '[object Object]';
  if (!isOrdinary || [Symbol.iterator, Symbol.asyncIterator, 'emit'].some((name) => has(value, name)))
    return 'it is more than its fields';
  const { flaw, hasMembers } = classOf(prototype);
  const own = Reflect.ownKeys(value);
  // Without any member, it is a dictionary or a record whose fields are all unset.
  if (fields.every(isInternal) && 'constructor' in prototype && (hasMembers || own.length > 0 || types.isProxy(value)))
    return 'it has no public fields';
  const hidden = own.length > fields.length ? own.find((name) => isHiddenGetter(value, name)) : undefined;
  return hidden === undefined ? flaw : `its hidden getter "${String(hidden)}" would be lost`;
}

/** The fields of an instance, and the values of its getters, which its type promises too. */
export function dataOf(value: object, prototype: object): Record<string, unknown> {
  const fields = Object.entries(value).filter(([name, item]) => !isInternal(name) || !holdsCode(item));
  for (const name of classOf(prototype).getters) fields.push([name, readGetter(value, name)]);
  return Object.fromEntries(fields);
}

/** The getters of entities may need a relation that was not loaded, or begin to load it. */
function readGetter(value: object, name: string): unknown {
  try {
    const result: unknown = Reflect.get(value, name);
    // A promise is refused later. Nobody else has it, so its rejection would end the process.
    if (types.isPromise(result)) result.catch(() => {});
    return result;
  } catch (cause) {
    const text = `the getter "${name}" of ${value.constructor.name} threw an error; send plain data, or an object with toJSON()`;
    throw new ClusterError('not_serializable', text, { cause });
  }
}

function isHiddenGetter(value: object, name: string | symbol): boolean {
  const property = Object.getOwnPropertyDescriptor(value, name);
  return typeof name === 'string' && !isInternal(name) && property?.enumerable === false && 'get' in property;
}

/** The members that a class and its superclasses add to the fields of an instance. */
interface ClassFacts {
  getters: readonly string[];
  hasMembers: boolean;
  flaw?: string;
}

const classes: WeakMap<object, ClassFacts> = new WeakMap();

/** Only the source of a class shows its private fields, also after a compiler has moved them to a WeakMap. */
const privateField = /this\.#|__classPrivateField|__private(?:Add|Get)/;

function classOf(prototype: object | null): ClassFacts {
  // That is `Object.prototype`, of any realm.
  if (prototype === null || Object.hasOwn(prototype, 'isPrototypeOf')) return { getters: [], hasMembers: false };
  const known = classes.get(prototype);
  if (known !== undefined) return known;
  const facts = { ...classOf(Object.getPrototypeOf(prototype) as object | null) };
  for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name !== 'constructor') facts.hasMembers = true;
    else if (privateField.test(String(member.value))) facts.flaw = 'its private fields would be lost';
    if (typeof member.value === 'function' || isInternal(name)) continue;
    if ('get' in member) facts.getters = [...facts.getters, name];
    else facts.flaw = `its inherited field "${name}" would be lost`;
  }
  classes.set(prototype, facts);
  return facts;
}

function has(value: object, method: string | symbol): boolean {
  return typeof Reflect.get(value, method) === 'function';
}
