/** Reads all values, as `Array.fromAsync` does. Node 20 lacks that. */
export async function collect<T>(values: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const value of values) all.push(value);
  return all;
}
