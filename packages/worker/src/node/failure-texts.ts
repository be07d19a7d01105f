/** Formats a job's error, logged lines and arguments as short texts. All of it comes from user code, which must not keep the node busy or fill it. */
import { orUndefined } from '@muster/base';
import { unescape } from 'node:querystring';
import { inspect } from 'node:util';
import type { FailureFacts } from '@muster/rexi';
import { lineCodec } from '../log/line-codec.ts';
import { maxShownArgs } from '../wire/report.ts';

/** The maximum characters of each text. `causes` is the maximum number of causes. */
const maxShown = { head: 1_000, stack: 4_000, cause: 1_000, causes: 5, line: 300, args: 1_000 };

/**
 * Returns a copy of at most `max` characters, since a slice would keep the whole text in memory. The copy has no half
 * of a surrogate pair, which could not be sent.
 */
export function clipped(text: string, max: number): string {
  return Buffer.from(text.length > max ? `${text.slice(0, max - 1)}…` : text).toString();
}

/** Unpacks a value. Returns undefined if it is empty, or has too many entries to be read here. */
export function decoded(packed: Uint8Array | undefined): unknown {
  return packed === undefined || packed.length === 0 ? undefined : orUndefined(() => lineCodec.unpack(packed));
}

/** Formats an error's origin, stack and causes. `showsData`: also show causes that are not errors, but job data. */
export function errorTexts(error: unknown, showsData: boolean): Pick<FailureFacts, 'where' | 'stack' | 'causes'> {
  if (!(error instanceof Error)) return {};
  const found = new Set<unknown>([error]);
  for (const one of found) {
    if (!(one instanceof Error)) continue;
    const { cause, errors } = one as { readonly cause?: unknown; readonly errors?: unknown };
    for (const inner of [cause, ...(Array.isArray(errors) ? (errors.slice(0, maxShown.causes) as unknown[]) : [])])
      if (inner !== undefined && found.size <= maxShown.causes) found.add(inner);
  }
  const causes = [...found].slice(1).map((cause) => {
    if (cause instanceof Error) return stackOf(cause, maxShown.cause);
    return showsData || typeof cause === 'string' ? valueText(cause, maxShown.cause) : 'a value that is no error';
  });
  const stack = stackOf(error, maxShown.stack);
  const where = thrownAt([stack, ...causes].join('\n'));
  return { ...(where !== undefined && { where }), stack, ...(causes.length > 0 && { causes }) };
}

/** Stack frames of Muster and `async_hooks`. They say nothing about a job, and are most of its stack. */
const ownFrames = /\n {4}at [^\n]*?(?:[/\\]node_modules[/\\]muster[/\\]|node:async_hooks)[^\n]*/g;

/** Formats a stack in at most `max` characters. A long message is clipped to leave space for the frames. */
function stackOf({ name, message, stack }: Error, max: number): string {
  const text = typeof stack === 'string' ? stack : '';
  const frames = text.indexOf('\n    at ');
  const head = frames < 0 ? text || `${name}: ${message}` : text.slice(0, frames);
  const rest = frames < 0 ? '' : text.slice(frames, frames + 4 * max).replaceAll(ownFrames, '');
  return clipped(clipped(head, rest === '' ? max : Math.min(maxShown.head, max / 2)) + rest, max);
}

export function lineText(packed: Uint8Array): string {
  const { message = 'an invalid line', fields } = (decoded(packed) ?? {}) as { message?: unknown; fields?: unknown };
  const text = valueText(message, maxShown.line);
  return fields === undefined ? text : clipped(`${text} ${valueText(fields, maxShown.line)}`, maxShown.line);
}

export function argsText(packed: Uint8Array): string | undefined {
  if (packed.length > maxShownArgs) return `${packed.length} bytes, too many to show`;
  const args = decoded(packed);
  return args === undefined ? undefined : valueText(args, maxShown.args);
}

function valueText(value: unknown, max: number): string {
  const options = { depth: 3, breakLength: Infinity, compact: true, maxArrayLength: 20, maxStringLength: 200 };
  try {
    return clipped(typeof value === 'string' ? value : inspect(value, options), max);
  } catch {
    return 'it cannot be shown';
  }
}

const maxLine = 500;
const framePattern = /^ {4}at (?:.*?\()?(file:\/\/(?:\/(?=[a-z]:))?)?((?:\/|[a-z]:[/\\]).*?:\d+:\d+)/i;

/** The position where a job threw, such as `/srv/app/jobs.mjs:12:9`: the first stack frame outside of Node and of packages. */
function thrownAt(stack: string): string | undefined {
  for (const line of stack.split('\n')) {
    const [, scheme, place] = (line.length <= maxLine && framePattern.exec(line)) || [];
    if (place !== undefined && !/[/\\]node_modules[/\\]/.test(place))
      return scheme === undefined ? place : unescape(place);
  }
  return undefined;
}
