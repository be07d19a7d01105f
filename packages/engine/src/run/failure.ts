/** Values and errors as the log has them. Nothing here throws, whatever a checkpoint has logged or thrown. */
import { isObject } from '@muster/base';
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
  /** What a failed command has printed. */
  readonly output?: string;
  /** A further attempt is pointless. */
  readonly isFinal?: boolean;
  /** Others have changed what it has read. */
  readonly isConflict?: boolean;
}

/** The most causes that are named, and the most characters of each text of an error. */
const most = { causes: 1_000, characters: 2 ** 18 };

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

/** `forms`: of the secrets to hide. */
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
  return {
    ...{ message: safe(messageOf(error)), code: text('code'), stack: text('stack') ?? '', todo: text('todo') },
    ...(cause !== '' && { cause: safe(cause) }),
    ...(output !== '' && { output: safe(output) }),
    ...(propertyOf(error, 'final') === true && { isFinal: true }),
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
  return typeof code === 'string' && !message.includes(code) ? `${message} (${code})` : message;
}

/** `error` and `suppressed` are those of a failed `using`. */
export function causesOf(error: unknown): unknown[] {
  const found = new Set([error]);
  for (const one of found) {
    const errors = propertyOf(one, 'errors');
    const single = ['cause', 'error', 'suppressed'].map((name) => propertyOf(one, name));
    for (const cause of [...single, ...(Array.isArray(errors) ? (errors as unknown[]) : [])]) {
      if (found.size > most.causes) return [...[...found].slice(1), 'and more'];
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

/** The beginning and the end say most. */
function bounded(text: string): string {
  const [half, surplus] = [most.characters / 2, text.length - most.characters];
  return surplus <= 0 ? text : `${text.slice(0, half)}[${surplus} characters are left out]${text.slice(-half)}`;
}
