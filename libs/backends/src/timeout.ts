/** Three days in ms. Clients pass multiples of the timeout to Node's timers, which fire at once above 2 ** 31 ms. */
const longest = 2 ** 28;

/** Returns how many milliseconds a connection waits for an answer. */
export function timeoutOf({ timeout = 10_000 }: { readonly timeout?: number | undefined }): number {
  return Math.min(timeout, longest);
}
