// Copies a durable actor's state in memory, so that the changes of a failed message can be undone without a restart.

import { bytesOf, childrenOf, entriesOf, refill, sortOf } from './state-objects.ts';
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
      this.#copies.push(copy);
    }
  }

  /** Returns the objects that had changed. */
  restore(): object[] {
    return this.#objects.filter((object, at) => restore(object, this.#copies[at] as object));
  }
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

/** Returns whether the object had changed. */
function restore(object: object, copy: object): boolean {
  const sort = sortOf(object);
  if (sort === 'date') {
    const before = (object as Date).getTime();
    return !Object.is(before, (object as Date).setTime((copy as Date).getTime()));
  }
  if (sort === 'bytes') return !bytesOf(object).equals(copy as Buffer) && (copy as Buffer).copy(bytesOf(object)) > 0;
  const entries = entriesOf(copy);
  const before = entries.flat();
  const now = entriesOf(object).flat();
  if (now.length === before.length && now.every((each, at) => Object.is(each, before[at]))) return false;
  refill(object, entries);
  return true;
}
