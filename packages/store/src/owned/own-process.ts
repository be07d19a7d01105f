import { warn } from '@muster/base';

/** Warns that an owned or borrowed object has leaked. This frees nothing. */
export function warnOfLeak(key: string): void {
  warn(`${key} was held and never let go: use drop(), giveBack() or "await using".`, 'MusterLeak');
}
