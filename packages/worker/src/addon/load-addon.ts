/**
 * Loads the addon of an executor (addon.c) from this path, which starts its watchdog. Returns false if that fails, as on a file
 * system that is mounted with `noexec`, or under `--no-addons`.
 */
export function loadAddon(path: string): boolean {
  try {
    process.dlopen({ exports: {} }, path);
    return true;
  } catch {
    return false;
  }
}
