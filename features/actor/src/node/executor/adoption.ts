// Merges the first state that a durable actor's log has saved into the state that `init` has just returned, for
// `SavedFirstState`. `made` is always the value from `init`, and `saved` the value from the log.

import { classKey, classOf, giveClass } from './class-data.ts';
import { entriesOf, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

export interface AdoptionOptions {
  /** The saved value has only some fields, so all others stay. */
  readonly isPartial: boolean;
  /** Whether the object belongs to this state alone. To write to a constant of the module would change other actors. */
  readonly isOwn: (made: object) => boolean;
  /** Whether a saved record gets a field that it lacks. */
  readonly adds: (field: NewField) => boolean;
  /** Whether the saved value is dropped where `init` now makes another type. */
  readonly givesWay: (path: string, saved: unknown, made: unknown) => boolean;
  /** An instance of that class, if `init` has made one. */
  readonly modelOf: (name: string, path: string) => object | undefined;
}

export interface NewField {
  /** The path of the field's record. */
  readonly path: string;
  readonly key: unknown;
  readonly value: unknown;
  /** The saved record has a key that the new one lacks, as a dictionary may. */
  readonly keysVary: boolean;
}

/**
 * Merges a saved first state into the one that `init` has just made. It merges in place, because timers and getters may
 * hold any part. Saved values win.
 */
export class Adoption {
  readonly #options: AdoptionOptions;
  /** By saved object, since several paths may lead to one. */
  readonly #results: Map<object, unknown> = new Map();
  readonly #taken: Set<object> = new Set();

  constructor(options: AdoptionOptions) {
    this.#options = options;
  }

  /** Returns the value that replaces `made`. The root is always changed in place. */
  adopt(made: unknown, saved: unknown, path: string = 'state'): unknown {
    if (isObject(saved) && this.#results.has(saved)) return this.#results.get(saved);
    const isRoot = path === 'state' && hasFields(made) && hasFields(saved);
    if (!isRoot && !fits(made, saved))
      return this.#options.givesWay(path, saved, made) ? made : this.adopt(undefined, saved, path);
    if (!isObject(saved) || !containers.has(sortOf(saved))) return saved;
    const place = isObject(made) && !this.#taken.has(made) ? made : undefined;
    const model = isRoot ? place : this.#modelOf(place, saved, path);
    Reflect.deleteProperty(saved, classKey);
    const isInOnePlace = place !== undefined && model === place;
    const result = isInOnePlace ? this.#merge(place, saved, path) : this.#useSaved(model, saved, path);
    this.#results.set(saved, result);
    return result;
  }

  /** The object whose class the saved one gets. */
  #modelOf(made: object | undefined, saved: object, path: string): object | undefined {
    const name: unknown = Reflect.get(saved, classKey);
    if (typeof name !== 'string' || (made !== undefined && classOf(made) === name)) return made;
    return this.#options.modelOf(name, path) ?? made;
  }

  /**
   * Uses the saved object, since `init` has made none to merge it into. Its children may have been merged elsewhere.
   */
  #useSaved(model: object | undefined, saved: object, path: string): object {
    refill(saved, [...this.#adopted(new Map(), saved, path)]);
    if (model !== undefined) giveClass(saved, model);
    return saved;
  }

  #merge(made: object, saved: object, path: string): object {
    this.#taken.add(made);
    const before = hasFields(made) ? Object.entries(made) : entriesOf(made);
    const entries = this.#entries(new Map(before), saved, path);
    const isSame = (at: number): boolean => [0, 1].every((side) => Object.is(entries[at]?.[side], before[at]?.[side]));
    if (entries.length === before.length && entries.every((_, at) => isSame(at))) return made;
    const isInPlace = path === 'state' || (!Object.isFrozen(made) && (hasGetter(made) || this.#options.isOwn(made)));
    const result = isInPlace ? made : saved;
    refill(result, entries);
    if (!isInPlace && sortOf(made) === 'instance') giveClass(saved, made);
    return result;
  }

  #entries(made: Map<unknown, unknown>, saved: object, path: string): [unknown, unknown][] {
    const { isPartial, adds } = this.#options;
    const adopted = this.#adopted(made, saved, path);
    if (sortOf(saved) !== 'record') return [...adopted];
    if (isPartial) return [...new Map([...made, ...adopted])];
    const keysVary = [...adopted.keys()].some((key) => !made.has(key));
    return [
      ...adopted,
      ...[...made].filter(([key, value]) => !adopted.has(key) && adds({ path, key, value, keysVary })),
    ];
  }

  #adopted(made: Map<unknown, unknown>, saved: object, path: string): Map<unknown, unknown> {
    return new Map(
      entriesOf(saved).map(([key, value]) => [key, this.adopt(made.get(key), value, `${path}.${String(key)}`)]),
    );
  }
}

const containers = new Set(['record', 'list', 'map', 'set']);

/** Whether both have the same type. An absent value fits any type. */
export function fits(made: unknown, saved: unknown): boolean {
  return made === undefined || made === null || saved === null || saved === undefined || typeOf(made) === typeOf(saved);
}

function typeOf(value: unknown): string {
  if (!isObject(value)) return typeof value;
  return classKey in value ? 'instance' : sortOf(value);
}

/** Whether it is a record, or of a class that may have public fields. */
export function hasFields(value: unknown): value is Record<string, unknown> {
  return isObject(value) && ['record', 'instance', 'opaque'].includes(sortOf(value));
}

export function hasGetter(object: object): boolean {
  return Object.values(Object.getOwnPropertyDescriptors(object)).some((field) => field.get !== undefined);
}
