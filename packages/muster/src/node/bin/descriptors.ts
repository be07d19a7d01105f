// Tells whether a write to a file descriptor can block on a slow reader, for the output of `muster-worker`.
import { fstatSync } from 'node:fs';
import { isatty } from 'node:tty';

export const standardOutput = 1;
export const standardError = 2;

/** Names the pipe, socket or terminal of a descriptor. Undefined: its writes wait for no reader. */
export function readerOf(fd: number): string | undefined {
  try {
    const stats = fstatSync(fd);
    // macOS and Windows have no number for some of them.
    return stats.isFIFO() || stats.isSocket() || isatty(fd) ? `${stats.dev}/${stats.ino || `fd ${fd}`}` : undefined;
  } catch {
    return undefined;
  }
}
