import type { AskChance } from './points.ts';

/** Only loaded under the export condition of test builds. The clock decides, and only a simulation's clock does. */
export const chance: AskChance = (clock, point, probability) => clock.chance?.(point, probability) ?? false;

/** Overwrites memory that is about to be used again, so that a late read is noticed. */
export const spoil = (bytes: Uint8Array): void => void bytes.fill(0xdb);
