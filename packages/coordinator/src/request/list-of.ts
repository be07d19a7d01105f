/**
 * A list that does not come from a literal. Once V8 has seen what a literal made survive together, as in a wide scatter, it puts all that
 * follow among the old objects. If those point to their request, every request outlives its end until a full collection, and the
 * coordinator needs twice the processor time from then on. Instances of classes are safe too.
 */
export function listOf<T>(...items: T[]): T[] {
  return items;
}
