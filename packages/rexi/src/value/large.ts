import { guard } from './guard.ts';
import { valueLimits } from './limits.ts';
import { HEAVY } from './wire.ts';

/** Whether this packed value needs a reader with the capability `large-values`. The value must be valid. */
export function isLarge(packed: Uint8Array): boolean {
  // A byte counts as at most `HEAVY` items, so a short value is within both limits.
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
