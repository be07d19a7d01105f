import type { AskChance } from './points.ts';

/**
 * The failpoint check of test builds, loaded only under their export condition. It asks the clock whether to fire, and only a
 * simulation's clock says yes.
 */
export const chance: AskChance = (clock, point, probability) => clock.chance?.(point, probability) ?? false;

/** Overwrites memory that is about to be used again, so that a late read is noticed. */
export const spoil = (bytes: Uint8Array): void => void bytes.fill(0xdb);
