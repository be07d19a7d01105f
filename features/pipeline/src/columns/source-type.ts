// Remembers the Arrow type and the catalog type of a column, which a plain array of cells does not show.
import { isDeepStrictEqual } from 'node:util';
import type { ColumnForm } from '../catalog/ops.ts';

/** The Arrow types of columns that came from Arrow, as JSON. Blocks keep them, so that `toArrow` can give them back. */
const types = new WeakMap<object, string>();

export const typeOf = (column: object): string | undefined => types.get(column);

export function withType<Cells extends object>(column: Cells, type: string | undefined): Cells {
  if (type !== undefined) types.set(column, type);
  return column;
}

/**
 * The catalog's form of each column that was read. A subset of the cells may not show it, for example if all are null.
 */
const forms = new WeakMap<object, ColumnForm>();

export const catalogFormOf = (column: object): ColumnForm | undefined => forms.get(column);

export function withForm<Cells extends object>(column: Cells, { name, type, width }: ColumnForm): Cells {
  // A typed array says its type by itself.
  if (Array.isArray(column)) forms.set(column, { name, type, width });
  return column;
}

/** Arrow's type `Null`, which a table gives a column that has nothing else. */
const nullTypeId = 1;

const isTyped = (text: string): boolean =>
  (JSON.parse(text) as { type: { typeId: number } }).type.typeId !== nullTypeId;

/**
 * Parses a type, and drops what may differ between tables of the same type: nullability, metadata and JSON formatting.
 */
function plainOf(text: string): unknown {
  return JSON.parse(text, (key, value: unknown) =>
    value === null || key === 'nullable' || key === 'metadata' ? undefined : value,
  );
}

/** The type of cells from several puts. Undefined: they had different ones. */
export function sharedType(all: readonly string[]): string | undefined {
  if (all.length < 2) return all[0];
  const texts = all.some(isTyped) ? all.filter(isTyped) : all;
  const [first, ...others] = texts.map(plainOf);
  if (!others.every((other) => isDeepStrictEqual(other, first))) return undefined;
  const strictness = (text: string): number => text.split('"nullable":false').length;
  return texts.toSorted((a, b) => strictness(a) - strictness(b))[0];
}
