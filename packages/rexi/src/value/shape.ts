// A cache of the key lists (shapes) of the objects that a codec packs, so that each list is validated only once.

import { MAX_FIELDS, needsEscape } from './wire.ts';

/**
 * Maximum number of remembered shapes. Objects with more shapes are used as dictionaries, which gain nothing from this.
 */
const MAX_NODES = 4_096;

/** The encoder uses this name for its own list, and would confuse it with a user's key. */
const RESERVED = '__keys__';

/** Whether a record can have this key. */
export function fitsRecord(key: string): boolean {
  return key !== RESERVED && !needsEscape(key);
}

/**
 * A list of keys, stored as a node in a trie of all lists. For similar rows, finding the shape takes one comparison per
 * key, and the keys need no second check.
 */
export class Shape {
  readonly size: number;
  /** Whether objects of this shape can be sent as records. */
  readonly record: boolean;
  /** A list with only this shape, shared by all rows that have it. */
  readonly single: readonly Shape[] = [this];
  /** The last walk or batch that used this shape. */
  seen = 0;
  /** The child that was used last. */
  key: string | undefined = undefined;
  next: Shape | undefined = undefined;
  #children: Map<string, Shape> | undefined;

  constructor(size: number, record: boolean) {
    this.size = size;
    this.record = record;
  }

  /** Returns the child for `key` and remembers it as the last one. */
  follow(key: string): Shape | undefined {
    const child = this.#children?.get(key);
    if (child) this.#take(key, child);
    return child;
  }

  add(key: string, child: Shape): void {
    if (this.next) this.#children ??= new Map([[this.key!, this.next]]);
    this.#children?.set(key, child);
    this.#take(key, child);
  }

  #take(key: string, child: Shape): void {
    this.key = key;
    this.next = child;
  }
}

/** The shapes of one codec. */
export class Shapes {
  root: Shape = new Shape(0, true);
  /**
   * The shape of all objects with too many keys for a record. It has no children, so their keys are checked each time.
   */
  readonly #wide = new Shape(MAX_FIELDS + 1, false);
  #nodes = 0;
  #walks = 0;

  /** Returns an id for a walk or batch, to mark the shapes that it uses. */
  begin(): number {
    return ++this.#walks;
  }

  /** Adds a checked key to a shape. */
  grow(shape: Shape, key: string): Shape {
    if (shape.size >= MAX_FIELDS) return this.#wide;
    if (++this.#nodes > MAX_NODES) this.#forget();
    const child = new Shape(shape.size + 1, shape.record && fitsRecord(key));
    shape.add(key, child);
    return child;
  }

  /** The shape of an object in a snapshot, whose keys were checked. */
  of(object: object): Shape {
    let shape = this.root;
    for (const key of Object.keys(object)) {
      shape = shape.key === key ? shape.next! : (shape.follow(key) ?? this.grow(shape, key));
    }
    return shape;
  }

  #forget(): void {
    this.root = new Shape(0, true);
    this.#nodes = 0;
  }
}
