/* oxlint-disable no-restricted-globals -- this is the shell that looks at the process */
import { warn } from '@muster/base';

/** Prints a warning. This frees nothing. */
export function warnOfLeak(key: string): void {
  warn(`${key} was held and never let go: use drop(), giveBack() or "await using".`, 'MusterLeak');
}

/** Calls `end` when the process has nothing more to do, but not at `process.exit` or a kill. */
export function atProcessEnd(end: () => unknown): void {
  process.once('beforeExit', end);
}
