import { isObject, shown, unknownText } from './rules.ts';

/** Reports what no caller waits for. Node prints it to stderr, or passes it to listeners of `warning`, who see `kind` as its name or code. */
export function warn(text: string, kind: `Muster${string}` | { readonly code: string } = 'MusterWarning'): void {
  /* oxlint-disable no-restricted-globals -- warnings go to whoever runs the process */
  const emit = (): void => process.emitWarning(text, kind as string); // Node takes either, in two overloads.
  const isOfTemporaryState = typeof kind === 'object' && kind.code.endsWith('_TEMPORARY');
  // One listener is Node's own.
  if (!isOfTemporaryState || process.stderr.isTTY || process.listenerCount('warning') > 1) emit();
  else setTimeout(emit, longestScript).unref();
  /* oxlint-enable no-restricted-globals */
}

/**
 * In ms. A script or test may well want temporary state, and its output may be compared with what it was. So where only a program reads
 * that output, the warning waits until the process has turned out to be a service.
 */
const longestScript = 60_000;

/** The unknown options that this process has warned of. Their names may come from data, so there is a limit. */
const warned = new Set<string>();
const mostWarned = 100;

/**
 * Warns once of each unknown option, for a function that was released without a check. A new function refuses them with `checkOptions`.
 * If `names` lacks an option of the type, the call does not compile.
 */
export function warnOfUnknown<Options extends object, const Name extends string>(
  options: Options | undefined,
  names: readonly Name[] & NoInfer<keyof Options extends Name ? unknown : never>,
  of: string,
): void {
  for (const name in options) {
    if ((names as readonly string[]).includes(name)) continue;
    if (isMoreThanOptions(options) || warned.size >= mostWarned) return;
    if (options[name] === undefined || warned.has(`${of} ${name}`)) continue;
    warned.add(`${of} ${name}`);
    warn(`${unknownText(name, names, { of })} The option is ignored.`);
  }
}

/** An instance of a class has other properties by right. So has a job's context, passed for its signal, which is a plain object in tests. */
function isMoreThanOptions(given: object): boolean {
  return given.constructor?.name !== 'Object' || ('signal' in given && 'log' in given);
}

/** The message of anything that was thrown. */
export function messageOf(error: unknown): string {
  try {
    // A refused connection to a name with several addresses is one without a message.
    if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join('; ');
    return String(isObject(error) && 'message' in error ? error.message : error);
  } catch {
    return shown(error); // It has no `toString`.
  }
}
