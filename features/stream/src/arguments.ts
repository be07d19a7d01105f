// Validates and copies the arguments and options that users pass to producers and consumers of event streams.
import { types } from 'node:util';
import { aText, badOptions, ClusterError, isObject, shown, unknownText, type Rule } from '@muster/base';

type AnyRules = Readonly<Record<string, Rule>>;

/** An object with this method. A promise of one is the usual mistake. */
function having(method: string, is: string): Rule {
  return { holds: (value) => isObject(value) && typeof Reflect.get(value, method) === 'function', is };
}

export const aPublisher: Rule = having('publish', 'an event system (await it if it is a promise)');
export const aSubscriber: Rule = having('subscribe', 'an event system (await it if it is a promise)');
export const aStore: Rule = having('putEncoded', 'a Store (await openStore() first)');
export const aSignal: Rule = having('addEventListener', 'an AbortSignal');
export const aClock: Rule = having('after', 'a clock');
export const aFlag: Rule = {
  holds: (value) => typeof value === 'boolean' || value === 0 || value === 1,
  is: 'true or false',
};

export const aSyncFunction: Rule = {
  holds: (value) => typeof value === 'function' && !types.isAsyncFunction(value),
  is: 'a function that answers at once, and is not async',
};

/** The refusal of a filter's answer that is a promise, which would count as true. */
export function refusalOfPromise(answer: unknown, of: string): ClusterError | undefined {
  if (!isObject(answer) || typeof Reflect.get(answer, 'then') !== 'function') return undefined;
  if (types.isPromise(answer)) answer.catch(() => {}); // The refusal says more.
  return badOptions(`The filter of ${of} must return true or false at once; got a promise. Await in your own code.`);
}

/** A number, also as the text of an environment variable. NaN for anything else, such as a Date. */
export function numberIn(value: unknown): number {
  const isText = typeof value === 'string' && value.trim() !== '';
  return isText || typeof value === 'number' || typeof value === 'bigint' ? Number(value) : Number.NaN;
}

/** Read such an option with `amountOf`. */
export function anAmount(unit: string): Rule {
  return { holds: (value) => value === null || numberIn(value) >= 0, is: `a number of ${unit}` };
}

export function amountOf(value: unknown): number | undefined {
  return value === undefined || value === null ? undefined : numberIn(value);
}

/** @throws ClusterError `bad_options` */
export function mustBe(name: string, value: unknown, rule: Rule): void {
  if (!rule.holds(value)) throw new ClusterError('bad_options', `${name} must be ${rule.is}; got ${shown(value)}.`);
}

/** @throws ClusterError `bad_options` */
export function checkTopic(topic: unknown): void {
  mustBe('topic', topic, aText);
}

/**
 * Like `checkOptions`, but it also sees inherited options, and takes null for absent.
 * @throws ClusterError `bad_options`
 */
export function checkKnown(options: unknown, rules: AnyRules, of: string): void {
  if (options === undefined || options === null) return;
  if (!isObject(options) || types.isDate(options) || options instanceof Error || aSignal.holds(options))
    throw badOptions(`The options of ${of} must be like { ${Object.keys(rules).join(', ')} }; got ${shown(options)}.`);
  for (const name in options) {
    const value: unknown = Reflect.get(options, name);
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (value === undefined || value === null) continue;
    if (rule === undefined) throw badOptions(unknownText(name, Object.keys(rules), { of }));
    mustBe(name, value, rule);
  }
}

/** The options as they are now, also inherited ones. The caller may change its object for the next call. */
export function snapshotOf<Options extends object>(options: Options, rules: AnyRules): Options {
  const entries = Object.keys(rules).map((name) => {
    const value: unknown = Reflect.get(options, name);
    return [name, typeof value === 'function' ? (value.bind(options) as unknown) : value];
  });
  return Object.fromEntries(entries) as Options;
}

/** A copy of bytes or a typed array. Anything else stays the same. */
export function ownBytes(value: object): object {
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  if (types.isTypedArray(value) || types.isArrayBuffer(value)) return value.slice(0);
  return types.isDataView(value) ? structuredClone(value) : value;
}
