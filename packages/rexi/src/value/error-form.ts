// Takes an `Error` apart into fields for the value codec, and rebuilds it with its class, stack, cause and own fields.
import { types } from 'node:util';
import { Realms } from './realms.ts';

/** The error classes that can be rebuilt. Names from the network are looked up only here. */
const prototypes: ReadonlyMap<string, object> = new Map(
  [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError, AggregateError].map((known) => [
    known.prototype.name,
    known.prototype as object,
  ]),
);
const names: ReadonlyMap<object, string> = new Map(Array.from(prototypes, ([name, prototype]) => [prototype, name]));
const realms = new Realms(prototypes.values());

/** Limits the search, because a Proxy can have endless ancestors. */
const MAX_ANCESTORS = 64;

/** Returns the built-in class of an error, or its nearest built-in ancestor. Undefined: `value` is no error. */
export function errorClass(value: object): string | undefined {
  return classAmongAncestors(value, (prototype) => prototype) ?? foreignClass(value);
}

/** The class of an error from another realm. */
function foreignClass(value: object): string | undefined {
  if (!types.isNativeError(value)) return undefined;
  return classAmongAncestors(value, (prototype) => realms.ownOf(prototype)) ?? 'Error';
}

function classAmongAncestors(value: object, ownOf: (prototype: object) => object | undefined): string | undefined {
  let prototype = Object.getPrototypeOf(value) as object | null;
  for (let step = 0; prototype !== null && step < MAX_ANCESTORS; step++) {
    const own = ownOf(prototype);
    const name = own && names.get(own);
    if (name !== undefined) return name;
    prototype = Object.getPrototypeOf(prototype) as object | null;
  }
  return undefined;
}

/** The fields of an error that are sent. Invalid ones are left out. */
export function errorFields(error: Error, className: string): [string, unknown][] {
  const { name, message, stack, code } = error as Error & { code?: unknown };
  const fields: [string, unknown][] = [
    ['class', className],
    ['name', typeof name === 'string' ? name : className],
    ['message', typeof message === 'string' ? message : ''],
  ];
  if (typeof stack === 'string') fields.push(['stack', stack]);
  if (typeof code === 'string' || typeof code === 'number') fields.push(['code', code]);
  if ('cause' in error) fields.push(['cause', error.cause]);
  if (className === 'AggregateError') fields.push(['errors', (error as AggregateError).errors]);
  return fields;
}

/**
 * Marks a list with the error's other fields, names and values in turn. It is the last element of `errors`, because
 * that is where stored errors and peers have it.
 */
const OWN = 'muster.own';

/** Standard fields of errors. They are sent separately. */
const common: ReadonlySet<string> = new Set(['name', 'message', 'stack', 'code', 'cause']);

/** The names of an error's own fields, and of those for a queue or a web framework, which it may inherit from its class. */
function fieldNames(error: object): string[] {
  return [
    ...new Set([
      ...Object.keys(error),
      ...['final', 'later', 'status', 'statusCode', 'expose'].filter((name) => name in error),
    ]),
  ];
}

/**
 * Returns the custom fields of an error, e.g. `status`, or the `errors` of a validation. Fields that cannot be read are left out.
 */
export function* ownFields(error: object): Generator<[string, unknown]> {
  for (const name of fieldNames(error)) {
    if (common.has(name) || (name === 'errors' && errorClass(error) === 'AggregateError')) continue;
    try {
      yield [name, (error as Record<string, unknown>)[name]];
    } catch {
      // The getter threw.
    }
  }
}

/** Adds the other fields to `errors`. */
export function withOwn(errors: readonly unknown[], own: readonly unknown[]): unknown[] {
  return [...errors, [OWN, ...own]];
}

/** Removes and returns the other fields. */
function takeOwn(errors: unknown[]): [string, unknown][] {
  const last: unknown = errors.at(-1);
  if (!Array.isArray(last) || last[0] !== OWN) return [];
  errors.pop();
  const fields: [string, unknown][] = [];
  for (let at = 1; at + 1 < last.length; at += 2) {
    const name: unknown = last[at];
    if (typeof name === 'string' && !common.has(name) && name !== '__proto__') fields.push([name, last[at + 1]]);
  }
  return fields;
}

type Check = (value: unknown) => boolean;
const isText: Check = (value) => typeof value === 'string';
const isCode: Check = (value) => typeof value === 'string' || typeof value === 'number';

const checks: ReadonlyMap<unknown, Check> = new Map<unknown, Check>([
  ['class', (value) => prototypes.has(value as string)],
  ['name', isText],
  ['message', isText],
  ['stack', isText],
  ['code', isCode],
  ['cause', () => true],
  ['errors', Array.isArray],
]);

/** Rebuilds an error. Undefined: the fields are invalid. */
export function rebuildError(fields: ReadonlyMap<unknown, unknown>): Error | undefined {
  for (const [field, value] of fields) if (!checks.get(field)?.(value)) return undefined;
  const [name, message, prototype] = [
    fields.get('name'),
    fields.get('message'),
    prototypes.get(String(fields.get('class'))),
  ];
  if (typeof name !== 'string' || typeof message !== 'string' || !prototype) return undefined;
  // `isNativeError` checks how an object was created, so it is created as an Error and then gets its prototype.
  const error: Error = Object.setPrototypeOf(new Error(message), prototype);
  if (error.name !== name) hide(error, 'name', name);
  // The stack of this function would be useless.
  hide(error, 'stack', fields.get('stack') ?? `${name}: ${message}`);
  const errors = fields.get('errors') as unknown[] | undefined;
  const own = errors === undefined ? [] : takeOwn(errors);
  if (errors !== undefined && (own.length === 0 || errors.length > 0 || name === 'AggregateError'))
    hide(error, 'errors', errors);
  if (fields.has('cause')) hide(error, 'cause', fields.get('cause'));
  return Object.assign(error, fields.has('code') && { code: fields.get('code') }, Object.fromEntries(own));
}

/** Defines a property that is not enumerable, like the built-in ones. */
function hide(error: Error, name: string, value: unknown): void {
  Object.defineProperty(error, name, { value, writable: true, enumerable: false, configurable: true });
}
