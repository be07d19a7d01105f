// Captures and formats the place in user code where a resource was started, for warnings about leftovers.

import type { Clock } from '@muster/rexi';

/** Where user code has started something. Its stack is formatted only when it is read. */
export type CallSite = Pick<Error, 'stack'>;

/** A stack costs some microseconds, so at most `count` are captured per `ms`. */
const budget = { count: 64, ms: 100 };

/** Enough to get through Muster, Node and a library. */
const frames = 24;

const ownFolder = folderOf(import.meta.url);

/**
 * Returns Muster's location: `lib/` of the installed package, or else the bundle that contains it. It has no scheme,
 * since a source map turns a URL into a path.
 */
export function folderOf(url: string): string {
  const folder = /^(.*\/lib\/)shared\/[^/]+$/.exec(url);
  return decodeURI((folder?.[1] ?? url).replace(/^file:\/+/, ''));
}

/** Records the call sites at which resources are started, for the warning if they become leftovers. */
export class CallSites {
  readonly #clock: Clock;
  #since = -Infinity;
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Captures the current call site. Undefined: the budget is used up. */
  here(): CallSite | undefined {
    const now = this.#clock.now();
    if (now - this.#since > budget.ms) [this.#since, this.#count] = [now, 0];
    return (this.#count += 1) > budget.count ? undefined : here();
  }
}

export function here(): CallSite {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', frames);
  const callSite = new Error();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return callSite;
}

/** The frames of the project and its libraries, the innermost first. */
export function framesOf(callSite: CallSite): string[] {
  return String(callSite.stack)
    .split('\n')
    .filter((stack) => linesOf({ stack }).length > 0);
}

/** The lines of the project and its libraries, the innermost first. */
export function linesOf(callSite: CallSite | undefined): string[] {
  const lines = Array.from(
    String(callSite?.stack).matchAll(/^ +at (?:async )?(?:.*? \()?(.+:\d+):\d+\)?$/gm),
    ([, line = '']) => line,
  );
  return lines.filter((line) => !line.startsWith('node:') && !line.replaceAll('%20', ' ').includes(ownFolder));
}

/** Adds the first line of the project's code, or else of a library. The text after the colon is only for the node's log. */
export function withCallSite(why: string, callSite: CallSite | undefined): string {
  const foreign = linesOf(callSite);
  const line = foreign.find((each) => !each.includes('node_modules')) ?? foreign[0];
  return line === undefined ? why : `${why}: it began at ${line}`;
}
