import { types } from 'node:util';
import { warn as warnAs } from '@muster/base';

/** Reports what no caller waits for. Node prints it to stderr, or passes it to listeners of `warning`. */
export function warn(text: string): void {
  warnAs(text, 'MusterStreamWarning');
}

/** A promise counts as true. */
export function warnOfAsync(filter: unknown, of: string): void {
  if (types.isAsyncFunction(filter))
    warn(`The filter of a ${of} is async, so it lets everything pass: return true or false at once.`);
}
