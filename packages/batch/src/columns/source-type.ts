import { isDeepStrictEqual } from 'node:util';

/** The Arrow types of columns that came from Arrow, as JSON. Blocks keep them, so that `toArrow` can give them back. */
const types = new WeakMap<object, string>();

export const typeOf = (column: object): string | undefined => types.get(column);

export function withType<Cells extends object>(column: Cells, type: string | undefined): Cells {
  if (type !== undefined) types.set(column, type);
  return column;
}

/** A type without what differs between tables that have it: what may be null, metadata, and how its JSON is written. */
function plainOf(text: string): unknown {
  return JSON.parse(text, (key, value: unknown) =>
    value === null || key === 'nullable' || key === 'metadata' ? undefined : value,
  );
}

/** The type of cells from several puts. Undefined: they had different ones. */
export function sharedType(texts: readonly string[]): string | undefined {
  if (texts.length < 2) return texts[0];
  const [first, ...others] = texts.map(plainOf);
  if (!others.every((other) => isDeepStrictEqual(other, first))) return undefined;
  const strictness = (text: string): number => text.split('"nullable":false').length;
  return texts.toSorted((a, b) => strictness(a) - strictness(b))[0];
}
