import { childrenOf, entriesOf, refill, sortOf, strayKeysOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

// Preserves object identity in a stored state. A packed value is a tree, so an object that two paths lead to is in it
// twice. Links say which of its objects are the same.
//
// Objects are numbered depth first, and the inside of a repeated one is skipped. A link is a pair of numbers: the
// repetition and the first occurrence. Each is stored as the difference to the link before, so that a new object
// changes few bytes.

interface Survey {
  /** Dates and frozen objects get none. */
  readonly links: readonly number[];
  /** Each object that can change. */
  readonly objects: Iterable<object>;
  /** The first object with a property that packing drops. */
  readonly stray: object | undefined;
}

/** Visits each object of a serializable value once. */
export function survey(value: unknown): Survey {
  const numbers = new Map<object, number>();
  const links: number[] = [];
  let stray: object | undefined;
  let count = 0;
  let lastRepetition = 0;
  let lastFirst = 0;
  const visit = (object: object): void => {
    const number = count++;
    const sort = sortOf(object);
    const first = numbers.get(object);
    if (first === undefined) numbers.set(object, number);
    else if (sort !== 'date' && sort !== 'ref' && !Object.isFrozen(object)) {
      links.push(number - lastRepetition, first - lastFirst);
      lastRepetition = number;
      lastFirst = first;
      return;
    }
    if (strayKeysOf(object, sort).length > 0) stray ??= object;
    if (sort === 'record') visitFields(object as Record<string, unknown>);
    else for (const child of childrenOf(object, sort)) if (isObject(child)) visit(child);
  };
  // Like `childrenOf`, but without a list for each record.
  const visitFields = (record: Record<string, unknown>): void => {
    for (const name in record) {
      const child = Object.prototype.hasOwnProperty.call(record, name) && record[name];
      if (isObject(child)) visit(child);
    }
  };
  if (isObject(value)) visit(value);
  return { links, objects: numbers.keys(), stray };
}

/** Joins the objects of an unpacked value again, in place. */
export function relink(value: unknown, links: readonly number[]): void {
  if (links.length === 0) return;
  const firstOf = new Map<number, number>();
  for (let at = 0, repetition = 0, first = 0; at < links.length; at += 2)
    firstOf.set((repetition += links[at] as number), (first += links[at + 1] as number));
  const objects: object[] = [];
  const visit = (child: unknown): unknown => {
    if (!isObject(child)) return child;
    const first = firstOf.get(objects.push(child) - 1);
    if (first !== undefined) return objects[first];
    const entries = entriesOf(child);
    const joined = entries.map(([key, each]) => [key, visit(each)] as const);
    if (joined.some(([, each], at) => !Object.is(each, entries[at]?.[1]))) refill(child, joined);
    return child;
  };
  visit(value);
}
