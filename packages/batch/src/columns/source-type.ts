/** The Arrow types of columns that came from Arrow, as JSON. Blocks keep them, so that `toArrow` can give them back. */
const types = new WeakMap<object, string>();

export const typeOf = (column: object): string | undefined => types.get(column);

export function withType<Cells extends object>(column: Cells, type: string | undefined): Cells {
  if (type !== undefined) types.set(column, type);
  return column;
}
