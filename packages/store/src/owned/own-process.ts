import { warn } from '@muster/base';

/** Prints a warning. This frees nothing. */
export function warnOfLeak(key: string): void {
  warn(`${key} was held and never let go: use drop(), giveBack() or "await using".`, 'MusterLeak');
}
