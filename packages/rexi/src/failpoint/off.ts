import type { AskChance } from './points.ts';

/** The failpoint check of production builds: it never fires, and the bundler removes the code behind it. */
export const chance: AskChance = () => false;

/** Leaves the bytes alone outside test builds. */
export const spoil = (_bytes: Uint8Array): void => undefined;
