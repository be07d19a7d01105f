import { guard } from './guard.ts';
import { valueLimits } from './limits.ts';
import { HEAVY } from './wire.ts';

/** Whether only a reader with the capability `large-values` takes this packed value, which is known to be valid. */
export function isLarge(packed: Uint8Array): boolean {
  // No byte counts as more items than that.
  if (packed.length * HEAVY <= valueLimits.items) return false;
  try {
    guard(packed, valueLimits);
    return false;
  } catch {
    return true;
  }
}

/** How errors name such values. */
export const largeValues: string = `values of more than ${valueLimits.bytes} bytes or ${valueLimits.items} items`;
