import { types } from 'node:util';
import { isObject, shown } from '@muster/base';

/** Reports what no caller waits for. Node prints it to stderr, or passes it to listeners of `warning`. */
export function warn(text: string): void {
  // oxlint-disable-next-line no-restricted-globals -- warnings go to whoever runs the process
  process.emitWarning(text, 'MusterStreamWarning');
}

/** A promise counts as true. */
export function warnOfAsync(filter: unknown, of: string): void {
  if (types.isAsyncFunction(filter))
    warn(`The filter of a ${of} is async, so it lets everything pass: return true or false at once.`);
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
