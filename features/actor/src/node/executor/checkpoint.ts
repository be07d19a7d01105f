// Copies a durable actor's state in memory, so that the changes of a failed message can be undone without a restart,
// and a message that has changed nothing is recognized without packing the state.

import { bytesOf, childrenOf, entriesOf, refill, sortOf, strayKeysOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/**
 * Shallow copies of the objects in a state, for undoing later changes. It restores in place, so timers and handlers
 * that hold a part keep the right object.
 */
export class Checkpoint {
  /** False: the state has parts that it cannot restore. */
  isWhole = true;
  readonly #objects: object[] = [];
  readonly #copies: object[] = [];
  /** `record[name] = value` replaces the prototype if the name is `__proto__`. */
  readonly #prototypes: (object | null)[] = [];

  constructor(objects: Iterable<object> = []) {
    for (const object of objects) this.add(object);
  }

  /** For a state that may hold anything. It stops after about `maxValues` values. */
  static of(state: unknown, maxValues: number): Checkpoint {
    const checkpoint = new Checkpoint();
    const objects = new Set<object>(isObject(state) ? [state] : []);
    let capacity = maxValues;
    for (const object of objects) {
      capacity -= sizeOf(object);
      if (capacity < 0) break;
      checkpoint.add(object);
      for (const child of childrenOf(object)) if (isObject(child)) objects.add(child);
    }
    checkpoint.isWhole &&= capacity >= 0;
    return checkpoint;
  }

  add(object: object): void {
    const copy = copyOf(object);
    if (copy === undefined) this.isWhole &&= sortOf(object) !== 'opaque';
    else {
      this.#objects.push(object);
      this.#copies.push(withStrayKeys(copy, object));
      this.#prototypes.push(Reflect.getPrototypeOf(object));
    }
  }

  /** Whether nothing has changed. The checkpoint must have been made of all objects in a serializable state. */
  isCurrent(state: unknown): boolean {
    const copies = this.#copies;
    return (
      this.isWhole &&
      this.#objects[0] === state &&
      this.#objects.every(
        (object, at) => Reflect.getPrototypeOf(object) === this.#prototypes[at] && isSame(object, copies[at] as object),
      )
    );
  }

  restore(): void {
    for (const [at, object] of this.#objects.entries()) {
      Reflect.setPrototypeOf(object, this.#prototypes[at] ?? null);
      restore(object, this.#copies[at] as object);
    }
  }
}

/** A state that is stored through `snapshot` or events may have them. */
function withStrayKeys(target: object, source: object): object {
  for (const key of strayKeysOf(source)) Reflect.set(target, key, Reflect.get(source, key));
  return target;
}

function copyOf(object: object): object | undefined {
  switch (sortOf(object)) {
    case 'record':
    case 'instance':
      return { ...object };
    case 'list':
      return (object as unknown[]).slice();
    case 'map':
      return new Map(object as Map<unknown, unknown>);
    case 'set':
      return new Set(object as Set<unknown>);
    case 'date':
      return copyOfDate(object as Date);
    case 'bytes':
      return Buffer.from(bytesOf(object));
    default:
      return undefined;
  }
}

function copyOfDate(date: Date): Date {
  // oxlint-disable-next-line no-restricted-globals -- it reads no time
  return new Date(date.getTime());
}

function sizeOf(object: object): number {
  switch (sortOf(object)) {
    case 'record':
    case 'instance':
      return 1 + Object.keys(object).length;
    case 'list':
      return 1 + (object as unknown[]).length;
    case 'map':
    case 'set':
      return 1 + (object as Set<unknown>).size;
    case 'bytes':
      return 1 + bytesOf(object).length / 64;
    default:
      return 1;
  }
}

function restore(object: object, copy: object): void {
  if (isSame(object, copy) && strayKeysOf(copy).length === 0) return;
  const sort = sortOf(object);
  for (const key of strayKeysOf(object, sort)) Reflect.deleteProperty(object, key);
  withStrayKeys(object, copy);
  if (sort === 'date') (object as Date).setTime((copy as Date).getTime());
  else if (sort === 'bytes') (copy as Buffer).copy(bytesOf(object));
  else refill(object, entriesOf(copy));
}

function isSame(object: object, copy: object): boolean {
  const sort = sortOf(object);
  if (strayKeysOf(object, sort).length > 0) return false;
  if (sort === 'date') return Object.is((object as Date).getTime(), (copy as Date).getTime());
  if (sort === 'bytes') return bytesOf(object).equals(copy as Buffer);
  if (sort === 'record' || sort === 'instance') return hasSameFields(object as Fields, copy as Fields);
  if (sort === 'list') return isSameList(object as unknown[], copy as unknown[]);
  const keysOf = (map: object): unknown[] => (sort === 'map' ? [...Map.prototype.keys.call(map)] : []);
  return isSameList(keysOf(object), keysOf(copy)) && isSameList([...childrenOf(object)], [...childrenOf(copy)]);
}

type Fields = Readonly<Record<string, unknown>>;

function hasSameFields(record: Fields, copy: Fields): boolean {
  const names = Object.keys(copy);
  let at = 0;
  // V8 reads the fields in this loop without a look-up.
  for (const name in record) {
    if (!Object.prototype.hasOwnProperty.call(record, name)) continue;
    if (name !== names[at++] || !Object.is(record[name], copy[name])) return false;
  }
  return at === names.length;
}

/** Unlike `every`, it does not skip holes. */
function isSameList(list: readonly unknown[], copy: readonly unknown[]): boolean {
  return list.length === copy.length && list.findIndex((value, at) => !Object.is(value, copy[at])) < 0;
}
