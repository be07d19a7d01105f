import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { os } from '@muster/base/os';
import { processes } from '../reaper/processes.ts';
import { addons } from './addons.ts';

// Writes the worker's native addons to disk, so that they can be loaded. scripts/native.mjs compiles each C source into
// a module of base64, so that no install script is needed.
//
//   addon.c, watchdog.c   become addons.ts: `writeAddon` writes the file in the agent, and `loadAddon` loads it in an executor
//   job-objects.c         becomes job-objects.ts: `loadJobObjects` loads it on Windows
//   init.c                becomes programs.ts: `writeInit` writes the program that reaps orphans

/**
 * Writes the addon of executors for Linux and this processor (addon.c) into a folder, and returns its path. Undefined: there is none, or
 * the folder does not take it.
 */
export function writeAddon(folder: string): string | undefined {
  const addon = os.name === 'linux' ? addons[process.arch] : undefined;
  if (addon === undefined) return undefined;
  const path = join(folder, 'executor.node');
  try {
    writeFileSync(path, Buffer.from(addon, 'base64'), { mode: 0o500 });
    return path;
  } catch {
    return undefined;
  }
}

/**
 * Loads the addon for job objects (job-objects.c) if this system needs it, and returns its path for reaper and executors. Windows
 * removes no file that is loaded, so all nodes of a user share one, named after its content.
 */
export async function loadJobObjects(): Promise<string | undefined> {
  if (processes.useAddon === undefined) return undefined;
  const addon = (await import('./job-objects.ts')).jobObjects[process.arch];
  if (addon === undefined) return undefined;
  const bytes = Buffer.from(addon, 'base64');
  const folder = join(process.env['LOCALAPPDATA'] ?? tmpdir(), 'muster');
  const path = join(folder, `job-objects-${createHash('sha256').update(bytes).digest('hex').slice(0, 16)}.node`);
  if (!hasContent(path, bytes)) writeAtomically(folder, path, bytes);
  return hasContent(path, bytes) && processes.useAddon(path) ? path : undefined;
}

function hasContent(path: string, bytes: Buffer): boolean {
  try {
    return readFileSync(path).equals(bytes);
  } catch {
    return false;
  }
}

function writeAtomically(folder: string, path: string, bytes: Buffer): void {
  const draft = `${path}.${process.pid}`;
  try {
    mkdirSync(folder, { recursive: true });
    writeFileSync(draft, bytes);
    renameSync(draft, path);
  } catch {
    // Another node may have been faster, and have loaded it.
    if (hasContent(draft, bytes)) rmSync(draft, { force: true, maxRetries: 3 });
  }
}
