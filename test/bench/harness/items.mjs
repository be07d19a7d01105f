// @ts-check

/** @param {number} count */
function* itemsOf(count) {
  for (let id = 0; id < count; id += 1) yield { id, text: `item ${id}` };
}

/**
 * Maps so many small items, and checks that all results come in their order.
 * @param {number} count
 * @param {(items: Iterable<{ id: number, text: string }>) => AsyncIterable<any>} map
 */
export async function timeMap(count, map) {
  const began = performance.now();
  let next = 0;
  for await (const { id } of map(itemsOf(count))) {
    if (id !== next) throw new Error(`Result ${next} is that of item ${id}.`);
    next += 1;
  }
  if (next !== count) throw new Error(`${next} results for ${count} items.`);
  return { count, rate: (1_000 * count) / (performance.now() - began) };
}
