// Handles values whose objects have more different sets of keys (shapes) than one message can define as records.

import type { Shape, Shapes } from './shape.ts';
import { MARK, MAX_RECORDS, escapeKey, mapWeight } from './wire.ts';

/** A tree with few enough shapes for one message, and the items that this added. */
export interface Spilled {
  readonly tree: unknown;
  readonly items: number;
}

/**
 * Converts objects into marked maps, except those of the first shapes. The original tree is not changed, because a
 * caller may pack its snapshots again.
 */
export function spill(tree: unknown, shapes: Shapes): Spilled {
  const overflow = new ShapeOverflow(shapes);
  return { tree: overflow.of(tree), items: overflow.items };
}

class ShapeOverflow {
  items = 0;
  readonly #shapes: Shapes;
  readonly #kept = new Set<Shape>();

  constructor(shapes: Shapes) {
    this.#shapes = shapes;
  }

  of(value: unknown): unknown {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => this.of(item));
    if (value instanceof Map) return new Map(Array.from(value, ([key, item]) => [key, this.of(item)]));
    if (value instanceof Set) return new Set(Array.from(value, (item) => this.of(item)));
    return Object.getPrototypeOf(value) === Object.prototype ? this.#object(value) : value;
  }

  #object(value: object): unknown {
    const keep = this.#keep(this.#shapes.of(value));
    const entries = Object.entries(value).map(([key, item]): [string, unknown] => [key, this.of(item)]);
    if (keep) return Object.fromEntries(entries);
    this.items += mapWeight(entries.length + 1) - entries.length;
    return new Map<string, unknown>([
      [MARK, 'object'],
      ...entries.map(([key, item]): [string, unknown] => [escapeKey(key), item]),
    ]);
  }

  #keep(shape: Shape): boolean {
    if (this.#kept.has(shape)) return true;
    if (this.#kept.size === MAX_RECORDS) return false;
    this.#kept.add(shape);
    return true;
  }
}
