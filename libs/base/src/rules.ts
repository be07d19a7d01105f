// Validates the options that users pass: a rule for each option, and messages that suggest names and hide secrets.
import { types } from 'node:util';
import { ClusterError, type ErrorContext } from './cluster-error.ts';

/** The rule for an option's value, as a test and as text. */
export interface Rule {
  readonly holds: (value: unknown) => boolean;
  readonly is: string;
  /** A message must not show the value. */
  readonly isSecret?: boolean;
}

/** One rule per option. A missing rule does not compile, and an option without a rule is unknown to users. */
export type Rules<Options> = { readonly [Name in keyof Required<Options>]: Rule };

export const aFunction: Rule = { holds: (value) => typeof value === 'function', is: 'a function' };
export const aText: Rule = { holds: (value) => typeof value === 'string' && value !== '', is: 'a non-empty string' };
export const aSecret: Rule = { ...aText, isSecret: true };
export const aSwitch: Rule = { holds: (value) => typeof value === 'boolean', is: 'true or false' };
export const anObject: Rule = { holds: isObject, is: 'an object' };
export const anything: Rule = { holds: () => true, is: 'anything' };

/** Whether it is an integer from `min` to `max`. */
export function isInteger(value: unknown, min = 0, max: number = Number.MAX_SAFE_INTEGER): boolean {
  return Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
}

export function anInteger(min: number, max: number = Infinity): Rule {
  const atLeast = ['a non-negative integer', 'a positive integer'][min] ?? `an integer of at least ${min}`;
  return {
    holds: (value) => isInteger(value, min, max),
    is: max >= Number.MAX_SAFE_INTEGER ? atLeast : `an integer from ${min} to ${max}`,
  };
}

export function oneOf(...values: readonly string[]): Rule {
  return { holds: (value) => values.includes(value as string), is: values.map((value) => `'${value}'`).join(' or ') };
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The owner of the options, for the message `Unknown option … for call`. */
export interface Subject {
  readonly of: string;
  /** A prefix for names, e.g. `merge.`. */
  readonly within?: string;
  /** A function gets the name of the wrong option. */
  readonly context?: ErrorContext | ((name: string) => ErrorContext);
}

/**
 * Checks options against their rules. An undefined option counts as absent.
 * @throws ClusterError `bad_options` with the option's name and what it must be.
 */
export function checkOptions(options: unknown, rules: Readonly<Record<string, Rule>>, subject: Subject): void {
  const { of, within = '' } = subject;
  if (!isObject(options)) throw bad(subject, '', `The options of ${of} must be an object; got ${shown(options)}.`);
  for (const [name, value] of Object.entries(options)) {
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) throw bad(subject, name, unknownText(name, Object.keys(rules), subject));
    if (value === undefined || rule.holds(withoutHoles(value))) continue;
    const got = rule.isSecret && value !== '' ? `a value of type ${typeof value}` : shown(value);
    throw bad(subject, name, `${within}${name} must be ${rule.is}; got ${got}.`);
  }
}

/**
 * Checks only the names, for a function that checks the values itself. If `names` lacks an option of the type, the call does not compile.
 * @throws ClusterError `bad_options`
 */
export function refuseUnknown<Options extends object, const Name extends string>(
  options: Options | undefined,
  names: readonly Name[] & NoInfer<keyof Options extends Name ? unknown : never>,
  of: string,
): void {
  for (const name in options) {
    if ((names as readonly string[]).includes(name) || options[name] === undefined) continue;
    if (isMoreThanOptions(options)) return;
    throw bad({ of }, name, unknownText(name, names, { of }));
  }
}

/**
 * Whether extra properties are legitimate: on an instance of a class, and on a job's context, which is passed for its
 * signal and is a plain object in tests.
 */
function isMoreThanOptions(given: object): boolean {
  return (given.constructor?.name ?? 'Object') !== 'Object' || ('signal' in given && 'log' in given);
}

function bad({ context = {} }: Subject, name: string, text: string): ClusterError {
  return new ClusterError('bad_options', text, typeof context === 'function' ? context(name) : context);
}

/** `every` skips the holes of a list, so rules get undefined in their place. */
function withoutHoles(value: unknown): unknown {
  return Array.isArray(value) && value.includes(undefined) ? Array.from(value) : value;
}

export function unknownText(name: string, names: readonly string[], { of, within = '' }: Subject): string {
  const near = names
    .map((known) => ({ known, far: distance(name.toLowerCase(), known.toLowerCase()) }))
    .filter(({ known, far }) => far <= Math.max(1, Math.floor(known.length / 3)))
    .sort((a, b) => a.far - b.far)[0]?.known;
  const known = names.map((each) => within + each).join(', ');
  const rest =
    near === undefined ? `known options: ${known}.` : `did you mean "${within}${near}"? Known options: ${known}.`;
  return `Unknown option "${within}${name}" for ${of}; ${rest}`;
}

/** Formats a value for a message, shortened if necessary. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return shownText(withoutSecrets(value));
  if (typeof value === 'function') return 'a function';
  if (Array.isArray(value)) return shownList(value);
  if (types.isDate(value)) return String(value);
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

/** Matches the login in an address. Without a scheme, its colon or the port after it tells it from a mail address. */
const login = /^(?![^@]*:\/\/)(?:.*@(?=\S+:\d)|\s*[^\s:/]*:\S*@(?:.*@)?)|(:\/\/).*@/s;
const setting = /^(.*?)((?:^|[?&,;]\s*)(?:password|pass|auth|token)=)(.*)/is;

/**
 * A text without the logins of the addresses in it: `nats://***@host`, also `user:password@host`, `token@host:port` and what follows
 * `password=` or `token=`. A password may hold any sign, and a user name may be a token.
 */
export function withoutSecrets(text: string): string {
  const [, front = text, name = '', value = ''] = setting.exec(text) ?? [];
  const hidden = name && `${name}***`;
  // The setting may be a part of a password in the login, whose beginning would show.
  if (value.includes('@') && text.includes('://')) return front.replace(/(:\/\/).*/s, '$1***') + hidden;
  if (value.includes('@') && /:(?!\d+$)[^:]*$/.test(front)) return `***${hidden}`;
  return front.replace(login, '$1***@') + hidden;
}

function shownText(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
}

function shownList(list: readonly unknown[]): string {
  const hole = list.findIndex((_, at) => !(at in list));
  return hole < 0 ? 'a list' : `a list with a hole at index ${hole}`;
}

/** The number of insertions, deletions, changes and swaps of neighbouring letters between two words. */
function distance(from: string, to: string): number {
  let before: number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, j) => j);
  for (let i = 1; i <= from.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= to.length; j += 1) {
      const change = (row[j - 1] ?? 0) + Number(from[i - 1] !== to[j - 1]);
      const swapped = i > 1 && j > 1 && from[i - 1] === to[j - 2] && from[i - 2] === to[j - 1];
      const swap = swapped ? (before[j - 2] ?? 0) + 1 : Infinity;
      next.push(Math.min((row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1, change, swap));
    }
    [before, row] = [row, next];
  }
  return row[to.length] ?? 0;
}

/** Leaves out the options that were not given, so that the defaults of a function apply. */
export function defined<T extends object>(values: T): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as never;
}
