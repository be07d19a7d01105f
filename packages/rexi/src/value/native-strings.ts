// Loads msgpackr's native string decoder lazily, once this process has decoded enough to benefit from it.

/** After this many bytes, loading the native decoder for strings has paid off. */
const loadAfterBytes = 4 * 1024 * 1024;

let decoded = 0;
let isLoading = false;

/**
 * Counts the decoded bytes. After many of them, it loads msgpackr's native decoder for strings, which halves the time
 * for rows. Loading it takes as long as starting an empty process, and many processes are short-lived and decode
 * little.
 */
export function noteDecoded(bytes: number): void {
  if (decoded >= loadAfterBytes) return;
  decoded += bytes;
  if (decoded >= loadAfterBytes) void loadNativeStrings();
}

/** The package's main module adds its native part to the decoder of `msgpackr/pack`. If that fails, nothing changes. */
async function loadNativeStrings(): Promise<void> {
  isLoading = true;
  await import('msgpackr').catch(() => undefined);
  isLoading = false;
}

/** Whether the native string decoder is being loaded. Nobody awaits its file reads, so they look like leftovers of a job. */
export function isLoadingNativeStrings(): boolean {
  return isLoading;
}
