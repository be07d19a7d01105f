/**
 * Returns how many items from `start` on fit into `room` together. That is at least one if there is any, so that an oversized
 * item fails alone.
 */
export function fitting<T>(items: readonly T[], room: number, sizeOf: (item: T) => number, start = 0): number {
  let used = 0;
  for (let at = start; at < items.length; at += 1) {
    used += sizeOf(items[at] as T);
    if (used > room) return Math.max(1, at - start);
  }
  return items.length - start;
}
