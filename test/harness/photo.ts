import { existsSync } from 'node:fs';
import { skipsFor } from './skips.ts';

/**
 * The path of a real photo: a JPEG of 1.02 MB with 1680 × 1050 pixels. It is "Dune" from Debian's package mate-backgrounds,
 * © 2007 Marco Cogoni and 2008 Hylke Bons, under the GPL 2 or later.
 */
export const realPhoto = '/usr/share/backgrounds/mate/nature/Dune.jpg';

/** Whether tests that need `realPhoto` must be skipped. */
export function lacksPhoto(): boolean {
  return skipsFor(!existsSync(realPhoto) && 'The photo is missing: apt-get install mate-backgrounds.');
}
