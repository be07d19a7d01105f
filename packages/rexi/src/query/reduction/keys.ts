// Validates the keys of groups, and turns them into primitive values that can be compared and hashed.
import { badOptions, shown } from '@muster/base';
import type { KeyPart } from './order.ts';
import { isOrdered, textOfValue } from './order.ts';

/** The key of a group. Rows with equal keys belong together. Fewer elements make larger groups. */
export type GroupKey = readonly KeyPart[];

/** @throws ClusterError `bad_options` for an invalid key. */
export function textOf(key: GroupKey): string {
  if (Array.isArray(key) && key.every(isJson)) return JSON.stringify(key);
  const at = Array.isArray(key) ? key.findIndex((part) => part === undefined || !isOrdered(part)) : undefined;
  if (at === -1) return textOfValue(key);
  throw badOptions(
    `The key of a group must be a list of values that can travel, without undefined, NaN, invalid dates and instances of classes, e.g. [city.country, city.region ?? null]; got ${at === undefined ? shown(key) : `${shown(key[at])} at index ${at}`}.`,
  );
}

export type KeyId = string | number | bigint;

/**
 * Returns the value that represents a group's key in a Map. Most keys consist of one number or string, which is used directly.
 * Other keys become the text of their list, which begins with a bracket.
 * @throws ClusterError `bad_options` for an invalid key.
 */
export function idOf(key: GroupKey): KeyId {
  const only = Array.isArray(key) && key.length === 1 ? (key[0] as unknown) : undefined;
  if (typeof only === 'string') return only[0] === '[' ? textOf(key) : only;
  return typeof only === 'bigint' || (typeof only === 'number' && !Number.isNaN(only)) ? only : textOf(key);
}

/** Like `idOf`, for a valid key as a column holds it: without its list, if that has one element that is no object. */
export function idOfCell(cell: unknown): KeyId {
  if (typeof cell === 'number' || typeof cell === 'bigint') return cell;
  if (typeof cell === 'string' && cell[0] !== '[') return cell;
  return idOf((Array.isArray(cell) ? cell : [cell]) as GroupKey);
}

/** Whether JSON gives the same text as `textOfValue`, which is slower. */
function isJson(part: unknown): boolean {
  if (typeof part === 'number') return Number.isFinite(part);
  return part === null || typeof part === 'string' || typeof part === 'boolean';
}
