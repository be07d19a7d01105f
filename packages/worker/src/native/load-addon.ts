import { processes } from '../reaper/processes.ts';

/** The functions of addon.c. Absent: it is not loaded, or an earlier agent has written it. */
export const addon: { readonly hasEnvironmentChanged?: () => boolean; readonly setGrace?: (ms: number) => void } = {};

/**
 * Loads the addon of an executor from this path: addon.c, which starts its watchdog, or job-objects.c. Returns false if
 * that fails, as on a file system that is mounted with `noexec`, or under `--no-addons`.
 */
export function loadAddon(path: string): boolean {
  if (processes.useAddon !== undefined) return processes.useAddon(path);
  try {
    process.dlopen({ exports: addon }, path);
    return true;
  } catch {
    return false;
  }
}
