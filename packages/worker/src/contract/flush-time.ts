/**
 * Returns how many ms at the end of a grace period a process gets to export spans and run exit hooks before it may be
 * killed. A job that ends sooner keeps its process, and the resources that the hooks would close.
 */
export function flushTime(grace: number): number {
  return Math.min(0.6 * grace, 2_000);
}
