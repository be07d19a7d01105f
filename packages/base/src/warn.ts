import { isObject, shown } from './rules.ts';

/** Reports what no caller waits for. Node prints it to stderr, or passes it to listeners of `warning`, who see `kind` as its name or code. */
export function warn(text: string, kind: `Muster${string}` | { readonly code: string } = 'MusterWarning'): void {
  // oxlint-disable-next-line no-restricted-globals -- warnings go to whoever runs the process
  process.emitWarning(text, kind as string); // Node takes either, in two overloads.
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
