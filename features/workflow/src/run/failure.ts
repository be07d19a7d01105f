/** Turns values and errors into text for a workflow's log. Nothing here throws, whatever a checkpoint has logged or thrown. */
import { isObject, MusterError } from '@muster/base';
import { inspect } from 'node:util';
import { isPlain } from '../document/values.ts';
import { EngineError } from '../errors.ts';
import { masked } from './mask.ts';

/** An error as the log has it. */
export interface FailureText {
  readonly message: string;
  readonly code: string | undefined;
  readonly stack: string;
  readonly todo: string | undefined;
  /** Its causes, and the errors that it contains: one in each line. */
  readonly cause?: string;
  /** Its other properties, such as the `table` of a database's error. */
  readonly details?: string;
  /** The output of a failed command. */
  readonly output?: string;
  /** A further attempt is pointless. */
  readonly isFinal?: boolean;
  /** Milliseconds after which a queue is to try again, as `later` asks. */
  readonly later?: number;
  /** Another transaction has changed what the checkpoint has read. */
  readonly isConflict?: boolean;
}

/** The maximum number of causes that are named, and of characters in each text of an error. */
const max = { causes: 1_000, characters: 2 ** 18 };

/** Any value as people read it. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return value;
  try {
    return inspect(value, { depth: 4, breakLength: Infinity, maxStringLength: null, maxArrayLength: 10_000 });
  } catch {
    return '[cannot be shown]';
  }
}

/** A property whose getter may throw. */
export function propertyOf(value: unknown, name: string): unknown {
  try {
    return isObject(value) ? (value as Record<string, unknown>)[name] : undefined;
  } catch {
    return '[cannot be read]';
  }
}

/**
 * The properties of an error that tell a queue what to do after these failed attempts. Another try would repeat all of them: so one
 * final error ends the job, and only if each asks for `later` does this try not count.
 */
export function adviceForQueue(thrown: readonly (FailureText | undefined)[]): { final: boolean; later?: number } {
  const final = thrown.some((error) => error?.isFinal === true);
  const delays = thrown.flatMap((error) => error?.later ?? []);
  const isLater = !final && delays.length > 0 && delays.length === thrown.length;
  return { final, ...(isLater && { later: Math.max(...delays) }) };
}

/** Converts a thrown value for the log. `forms` are the spellings of the secrets to hide. */
export function textOf(error: unknown, forms: readonly string[] = []): FailureText {
  const safe = (text: string): string => bounded(masked(text, forms));
  const text = (name: string): string | undefined => {
    const value = propertyOf(error, name);
    return typeof value === 'string' ? safe(value) : undefined;
  };
  const causes = causesOf(error);
  // An object in the place of an error has no stack, and often says more than its message.
  const whole = isPlain(error) && messageOf(error) !== shown(error) ? [shown(error)] : [];
  const cause = [...whole, ...causes.map(causeText)].join('\n');
  const output = [error, ...causes].flatMap(outputOf).join('\n');
  const details = isPlain(error) ? '' : detailsOf(error);
  const later = propertyOf(error, 'later');
  return {
    ...{ message: safe(messageOf(error)), code: text('code'), stack: text('stack') ?? '', todo: text('todo') },
    ...(cause !== '' && { cause: safe(cause) }),
    ...(details !== '' && { details: safe(details) }),
    ...(output !== '' && { output: safe(output) }),
    ...(propertyOf(error, 'final') === true && { isFinal: true }),
    ...(typeof later === 'number' && Number.isFinite(later) && { later }),
    ...(error instanceof EngineError && error.code === 'conflict' && { isConflict: true }),
  };
}

function messageOf(error: unknown): string {
  if (error instanceof EngineError) return error.text;
  const message = propertyOf(error, 'message');
  if (typeof message !== 'string') return shown(error);
  return message === '' ? shown(propertyOf(error, 'name') ?? error) : message;
}

function causeText(error: unknown): string {
  const [message, code] = [messageOf(error), propertyOf(error, 'code')];
  const text = typeof code === 'string' && !message.includes(code) ? `${message} (${code})` : message;
  const details = message === shown(error) ? '' : detailsOf(error);
  return details === '' ? text : `${text} ${details}`;
}

/**
 * Properties that `details` omits, since the log shows them elsewhere: `told` always, and `toldTexts` if they are
 * strings or buffers.
 */
const told = new Set(['name', 'message', 'stack', 'final', 'cause', 'error', 'suppressed']);
const toldTexts = new Set(['code', 'todo', 'stdout', 'stderr']);

/** One level of plain values only: errors of clients hold whole requests, with sockets and credentials. */
function detailsOf(error: unknown): string {
  try {
    if (!isObject(error) || error instanceof MusterError) return '';
    const details = Object.keys(error).flatMap((name) => {
      const value = propertyOf(error, name);
      if (value === undefined || value === null || typeof value === 'function' || told.has(name)) return [];
      if (toldTexts.has(name) && (typeof value === 'string' || Buffer.isBuffer(value))) return [];
      if (name === 'errors' ? containedIn(error).length > 0 : name === 'output' && 'stdout' in error) return [];
      const depth = isPlain(value) || Array.isArray(value) ? 0 : -1;
      const inner = value instanceof Error ? messageOf(value) : value;
      return [`${name}: ${inspect(inner, { depth, breakLength: Infinity, compact: true, maxStringLength: null })}`];
    });
    return details.length === 0 ? '' : `{ ${details.join(', ')} }`;
  } catch {
    return '[cannot be shown]';
  }
}

/** Validators keep their errors by field. */
function containedIn(error: unknown): readonly unknown[] {
  const errors = propertyOf(error, 'errors');
  if (Array.isArray(errors)) return errors as unknown[];
  const values = isPlain(errors) ? Object.keys(errors).map((name) => propertyOf(errors, name)) : [];
  return values.every((value) => value instanceof Error) ? values : [];
}

/** `error` and `suppressed` are those of a failed `using`. */
export function causesOf(error: unknown): unknown[] {
  const found = new Set([error]);
  for (const one of found) {
    const single = ['cause', 'error', 'suppressed'].map((name) => propertyOf(one, name));
    for (const cause of [...single, ...containedIn(one)]) {
      if (found.size > max.causes) return [...[...found].slice(1), 'and more'];
      if (cause !== undefined && cause !== null) found.add(cause);
    }
  }
  return [...found].slice(1);
}

/** Errors of `node:child_process` have the output of their command, and mostly its error stream in the message. */
function outputOf(error: unknown): string[] {
  return ['stdout', 'stderr'].flatMap((name) => {
    const value = propertyOf(error, name);
    const text = typeof value === 'string' || Buffer.isBuffer(value) ? value.toString().trim() : '';
    return text === '' || messageOf(error).includes(text) ? [] : [text];
  });
}

/** Shortens a long text to its beginning and its end. */
function bounded(text: string): string {
  const [half, surplus] = [max.characters / 2, text.length - max.characters];
  return surplus <= 0 ? text : `${text.slice(0, half)}[${surplus} characters are left out]${text.slice(-half)}`;
}
