// Emits process warnings, and turns anything that was thrown into a message.
import { isObject, shown } from './rules.ts';

/**
 * Reports a problem that no caller can receive. Node prints it to stderr, or passes it to listeners of `warning`, who see `kind`
 * as its name or code.
 */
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
 * How long a warning about temporary state is delayed if only a program reads stderr, in ms. A script or test may well
 * want such state, and may compare its output. A process that runs longer is taken for a service.
 */
const longestScript = 60_000;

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
