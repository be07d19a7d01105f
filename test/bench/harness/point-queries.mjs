// @ts-check
// What both sides of `queries/point` share.
import { repeat } from './figures.mjs';

export const itemCount = 100_000;

/**
 * A side that asks for another item each time, and checks each answer.
 * @param {(id: number, way: string) => Promise<any[]>} find @param {() => unknown} close @returns {import('./child.mjs').Role}
 */
export function sideOf(find, close) {
  let turn = 0;
  const measure = (/** @type {{ way: string, atOnce: number, ms: number }} */ { way, atOnce, ms }) =>
    repeat(ms, atOnce, async () => {
      const id = (7_919 * turn++) % itemCount;
      const rows = await find(id, way);
      if (rows.length !== 1 || rows[0].name !== `item ${id}`) throw new Error(`The item ${id} was not found.`);
    });
  return { verbs: { measure }, close };
}
