// @ts-check

/** @param {{ a: number, b: number }} args */
export async function add({ a, b }) {
  return a + b;
}
