import { isDeepStrictEqual } from 'node:util';
import { orUndefined } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { NewField } from './adoption.ts';
import { Adoption, fits, hasFields, hasGetter } from './adoption.ts';
import { classKey, classOf, fieldsOf, withoutClasses } from './class-data.ts';
import type { FirstState } from './first-state.ts';
import { childrenOf, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';
import { storingCodec } from './storing-codec.ts';

/**
 * Saves and restores the result of `init` for a kind with events, during one replay. A log begins with that state if it
 * may vary. Fields that a later release adds to `init` follow in further entries.
 */
export class SavedFirstState {
  readonly #first: FirstState;
  readonly #codec: ValueCodec;
  readonly #warn: (text: string) => void;
  #state: unknown;
  /** The serializable part of the state, before any event. */
  #packed: Uint8Array | undefined;
  /** The parts of the state that cannot be packed, by their paths. */
  readonly #rest: Map<string, unknown> = new Map();
  /** An instance of each class in the state, by its name. */
  readonly #models: Map<string, object> = new Map();
  /** Whether `init` may be called again. False: it may have opened something, which a second call would do again. */
  #mayRepeat = false;
  /** Whether timers, getters or functions may hold parts of the state. */
  #hasCode = false;
  readonly #saved: unknown[] = [];
  #hasEvents = false;

  constructor(first: FirstState, codec: ValueCodec, warn: (text: string) => void) {
    this.#first = first;
    this.#codec = codec;
    this.#warn = warn;
  }

  async make(): Promise<unknown> {
    this.#state = await this.#first.make();
    const data = this.#dataOf(this.#state, this.#rest);
    this.#packed = data === undefined ? undefined : this.#pack(data);
    const others = [...objectsOf([...this.#rest.values()])].flatMap((object) => [...childrenOf(object)]);
    this.#mayRepeat = ![this.#state, ...others].some(mayBeOpen);
    const objects = [...objectsOf(this.#state)];
    for (const object of objects) if (sortOf(object) === 'instance') this.#models.set(classOf(object), object);
    const records = objects.filter(isRecord);
    this.#hasCode = !this.#mayRepeat || this.#first.hasTimers || records.some(hasGetter);
    return this.#state;
  }

  noteEvents(): void {
    this.#hasEvents = true;
  }

  /** Takes an entry of the log. `isOlder`: of an earlier version of the kind. */
  adopt(saved: unknown, isOlder: boolean): void {
    const first = this.#first;
    const isPartial = this.#hasEvents || this.#saved.length > 0;
    this.#saved.push(this.#codec.unpack(this.#codec.pack(saved, 'snapshot')));
    let ofSecondCall: Set<object> | undefined;
    const isOwn = (made: object): boolean => {
      ofSecondCall ??= objectsOf(this.#mayRepeat ? first.again() : undefined);
      if (ofSecondCall.size > 0) return !ofSecondCall.has(made);
      // Without a second call it is a guess: constants are mostly records, and code mostly holds collections.
      return this.#hasCode && !hasFields(made);
    };
    // The data that an async `init` has loaded may have other keys, types and classes at each start.
    const mayBeRelease = isOlder || !first.isAsync;
    const givesWay = (path: string, old: unknown, made: unknown): boolean => {
      if (first.isBlank(old) && (mayBeRelease || first.isBlank(this.#dataOf(made, new Map(), false)))) return true;
      const isNewShape = isOlder || (mayBeRelease && (isObject(old) || isObject(made)));
      const outcome = isNewShape ? 'Its saved value is not used.' : 'Raise "version" to give up the saved value.';
      this.#warn(`init makes another type for ${path} than it once did. ${outcome}`);
      return isNewShape;
    };
    const modelOf = (name: string, path: string): object | undefined => {
      if (this.#models.has(name) || mayBeRelease) return this.#models.get(name);
      const text = `${path} was saved as an instance of ${name}, and init makes none now. The state is kept: let init make one in any field, or raise "version" if that class is gone.`;
      throw new ClusterError('not_serializable', text, { detail: path });
    };
    const adds = (field: NewField): boolean => this.#adds(field, isOlder);
    new Adoption({ isPartial, isOwn, adds, givesWay, modelOf }).adopt(this.#state, saved);
  }

  /** A field that a release has added is kept. A loaded one is not, since it may already contain the saved events. */
  #adds({ path, key, value, keysVary }: NewField, isOlder: boolean): boolean {
    const data = this.#dataOf(value, new Map(), false);
    if (data === undefined) return true;
    const isRoot = path === 'state';
    if (keysVary && !isRoot && !isOlder) return false;
    if (!this.#first.isAsync || this.#first.isBlank(data) || (isRoot && isOlder)) return true;
    if (isRoot)
      this.#warn(`The saved first state lacks state.${String(key)}. If a release has added it, raise "version".`);
    return false;
  }

  /**
   * The record that the log must get after the replay. @throws ClusterError `not_serializable` if a part of a new actor
   * varies, and cannot be saved
   */
  async unsaved(isNew: boolean): Promise<{ readonly value: unknown; readonly waitsForEvent: boolean } | undefined> {
    if (isNew && this.#rest.size > 0) await this.#expectConstantRest();
    if (this.#packed === undefined) return undefined;
    const first = this.#first;
    const made = this.#codec.unpack(this.#packed);
    const isWhole = !this.#hasEvents && this.#saved.length === 0;
    const value = isWhole ? this.#dataOf(this.#state) : this.#added(made, this.#state, this.#saved);
    if (value === undefined) return undefined;
    // An actor that was only read leaves no log, but its first event must save the zeros that it counts from.
    if (first.isBlank(value)) return isWhole && first.isAsync ? { value, waitsForEvent: true } : undefined;
    const pack = (state: unknown): Uint8Array => this.#pack(this.#dataOf(state));
    const varies = first.varies(made, this.#packed, this.#mayRepeat ? pack : undefined);
    return varies ? { value, waitsForEvent: false } : undefined;
  }

  async #expectConstantRest(): Promise<void> {
    const again = new Map<string, unknown>();
    if (this.#mayRepeat) {
      await this.#first.tick();
      this.#dataOf(this.#first.again(), again);
    }
    for (const [path, part] of this.#rest) {
      const differs = again.has(path) && !isDeepStrictEqual(valuesOf(part), valuesOf(again.get(path)));
      if (!differs && !(this.#first.isAsync && looksLoaded(part))) continue;
      const text = `${path} cannot be saved, and init may make another one each time, so a restart would lose it. Keep what varies as plain data.`;
      throw new ClusterError('not_serializable', text, { detail: path });
    }
  }

  /** The fields of `made` that no entry has, and that no event has changed. */
  #added(made: unknown, now: unknown, saved: readonly unknown[]): unknown {
    if (!isRecord(made) || !hasFields(now)) return undefined;
    const fields = Object.entries(made).flatMap(([name, value]): [string, unknown][] => {
      const records = saved.filter(isRecord).filter((record) => Object.hasOwn(record, name));
      const known = records.map((record) => record[name]).filter((old) => fits(value, old));
      // Some fields of an instance, such as the digits of a decimal, mean nothing without the others.
      if (isRecord(value) && (known.length > 0 || !(classKey in value))) {
        const added = this.#added(value, now[name], known);
        return added === undefined ? [] : [[name, added]];
      }
      const isAdded =
        known.length === 0 && !this.#first.isBlank(value) && isDeepStrictEqual(value, withoutClasses(now[name]));
      return isAdded ? [[name, value]] : [];
    });
    if (fields.length === 0) return undefined;
    return { ...Object.fromEntries(fields), ...(classKey in made && { [classKey]: made[classKey] }) };
  }

  /**
   * The value without the fields that cannot be packed, which `rest` gets. Below the root, an instance with such a
   * field is a helper object, not data.
   */
  #dataOf(root: unknown, rest: Map<string, unknown> = new Map(), isWhole = true): unknown {
    const packs = (value: unknown): boolean => orUndefined(() => this.#pack(value)) !== undefined;
    if (packs(root)) return root;
    const copies = new Map<object, object>();
    const visit = (value: unknown, path: string, owners: readonly unknown[]): unknown => {
      const data = withoutClasses(value, copies);
      if (packs(data)) return data;
      const isState = isWhole && value === root && hasFields(value) && Object.keys(value).length > 0;
      if (!(isRecord(value) || isState) || owners.includes(value)) {
        rest.set(path, value);
        return undefined;
      }
      const fields = fieldsOf(value).map(
        ([name, field]) => [name, visit(field, `${path}.${name}`, [...owners, value])] as const,
      );
      return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
    };
    return visit(root, 'state', []);
  }

  #pack(value: unknown): Uint8Array {
    return Buffer.from(storingCodec(this.#codec).pack(value, 'snapshot'));
  }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return isObject(value) && sortOf(value) === 'record';
}

function mayBeOpen(value: unknown): boolean {
  return typeof value === 'function' || (isObject(value) && ['live', 'opaque'].includes(sortOf(value)));
}

/**
 * Whether a part that cannot be saved is data rather than a helper object: a value with private fields, or a collection
 * with rows or plain values.
 */
function looksLoaded(part: unknown): boolean {
  if (!isObject(part)) return false;
  if (sortOf(part) === 'opaque') return 'toJSON' in part;
  const isData = (each: unknown): boolean =>
    isObject(each) ? isRecord(each) || looksLoaded(each) : typeof each !== 'function';
  return ['list', 'map', 'set'].includes(sortOf(part)) && [...childrenOf(part)].some(isData);
}

function objectsOf(root: unknown): Set<object> {
  const objects = new Set<object>(isObject(root) ? [root] : []);
  for (const object of objects) for (const child of childrenOf(object)) if (isObject(child)) objects.add(child);
  return objects;
}

/** All data values under `root`. Symbols may be new at each call, and are left out. */
function valuesOf(root: unknown): unknown[] {
  const values = [...objectsOf(root)].flatMap((object) => [...childrenOf(object)]);
  return values.filter((value) =>
    isObject(value) ? ['date', 'bytes'].includes(sortOf(value)) : typeof value !== 'symbol',
  );
}
