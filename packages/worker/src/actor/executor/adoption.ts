import { entriesOf, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-picture.ts';

export interface AdoptionOptions {
  /** The saved value has only some fields, so it removes none. */
  readonly isPartial: boolean;
  /** It is of an earlier version of the kind, so fields that `init` no longer makes are dropped. */
  readonly isOlder: boolean;
  /** Whether the object belongs to this state alone. To write to a constant of the module would change other actors. */
  readonly isOwn: (made: object) => boolean;
  /** Whether a field that only the new element of a collection has is added to the saved one, which may be another row. */
  readonly addsToElement: (value: unknown) => boolean;
  /** Whether the saved value gives way where `init` makes another type now. */
  readonly givesWay: (path: string, saved: unknown, made: unknown) => boolean;
}

/** Puts a saved first state into the one that `init` has just made, whose timers and getters may hold any part. Its shape is the new one. */
export class Adoption {
  readonly #options: AdoptionOptions;
  /** By saved object, since several paths may lead to one. */
  readonly #results: Map<object, unknown> = new Map();
  readonly #taken: Set<object> = new Set();

  constructor(options: AdoptionOptions) {
    this.#options = options;
  }

  /** Returns what belongs in the place of `made`. The root is always changed in place. */
  adopt(made: unknown, saved: unknown, path: string = 'state', isElement: boolean = false): unknown {
    if (isObject(saved) && this.#results.has(saved)) return this.#results.get(saved);
    if (!fits(made, saved))
      return this.#options.givesWay(path, saved, made) ? made : this.adopt(undefined, saved, path);
    if (!isObject(saved)) return saved;
    const canMerge = isObject(made) && containers.has(sortOf(saved)) && !this.#taken.has(made);
    const result = canMerge ? this.#merge(made, saved, path, isElement) : this.#alone(saved, path);
    this.#results.set(saved, result);
    return result;
  }

  /** It may lead to objects that have got another place. */
  #alone(saved: object, path: string): object {
    const entries = entriesOf(saved).map(([key, value]) => [key, this.adopt(undefined, value, path)] as const);
    if (entries.length > 0) refill(saved, entries);
    return saved;
  }

  #merge(made: object, saved: object, path: string, isElement: boolean): object {
    this.#taken.add(made);
    const before = entriesOf(made);
    const entries = this.#entries(new Map(before), saved, path, isElement);
    const isSame = (at: number): boolean => [0, 1].every((side) => Object.is(entries[at]?.[side], before[at]?.[side]));
    if (entries.length === before.length && entries.every((_, at) => isSame(at))) return made;
    const isInPlace = path === 'state' || (!Object.isFrozen(made) && (hasGetter(made) || this.#options.isOwn(made)));
    const result = isInPlace ? made : saved;
    refill(result, entries);
    return result;
  }

  #entries(made: Map<unknown, unknown>, saved: object, path: string, isElement: boolean): [unknown, unknown][] {
    const { isPartial, isOlder, addsToElement } = this.#options;
    const isRecord = sortOf(saved) === 'record';
    const adopted = new Map<unknown, unknown>();
    for (const [key, value] of entriesOf(saved))
      adopted.set(key, this.adopt(made.get(key), value, `${path}.${String(key)}`, isElement || !isRecord));
    if (!isRecord) return [...adopted];
    if (isPartial) return [...new Map([...made, ...adopted])];
    // Records without a common field are dictionaries whose keys vary.
    const isDictionary = adopted.size > 0 && ![...made.keys()].some((key) => adopted.has(key));
    if (isDictionary && path !== 'state') return [...adopted];
    const added = [...made].filter(([key, value]) => !adopted.has(key) && (!isElement || addsToElement(value)));
    return [...[...adopted].filter(([key]) => !isOlder || made.has(key)), ...added];
  }
}

const containers = new Set(['record', 'list', 'map', 'set']);

/** Whether both have one type. Nothing fits all. */
export function fits(made: unknown, saved: unknown): boolean {
  const typeOf = (value: unknown): string => (isObject(value) ? sortOf(value) : typeof value);
  return made === undefined || made === null || saved === null || saved === undefined || typeOf(made) === typeOf(saved);
}

export function hasGetter(object: object): boolean {
  return Object.values(Object.getOwnPropertyDescriptors(object)).some((field) => field.get !== undefined);
}
