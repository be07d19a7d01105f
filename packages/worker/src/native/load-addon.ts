import { processes } from '../reaper/processes.ts';

/**
 * Loads the addon of an executor from this path: addon.c, which starts its watchdog, or job-objects.c.
 * Returns false if that fails, as on a file
 * system that is mounted with `noexec`, or under `--no-addons`.
 */
export function loadAddon(path: string): boolean {
  if (processes.useAddon !== undefined) return processes.useAddon(path);
  try {
    process.dlopen({ exports: {} }, path);
    return true;
  } catch {
    return false;
  }
}
