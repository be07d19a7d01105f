/**
 * The last part of a grace period, in ms, in which a process that may be killed for its job flushes. A job that ends sooner keeps its
 * process, and what hooks would close.
 */
export function flushTime(grace: number): number {
  return Math.min(0.6 * grace, 2_000);
}
