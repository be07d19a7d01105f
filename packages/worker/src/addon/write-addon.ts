import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addons } from './addons.ts';

/**
 * Writes the addon of executors for this processor (addon.c) into a folder, and returns its path. Undefined: there is none, or the folder
 * does not take it.
 */
export function writeAddon(folder: string): string | undefined {
  const addon = addons[process.arch];
  if (addon === undefined) return undefined;
  const path = join(folder, 'executor.node');
  try {
    writeFileSync(path, Buffer.from(addon, 'base64'), { mode: 0o500 });
    return path;
  } catch {
    return undefined;
  }
}
