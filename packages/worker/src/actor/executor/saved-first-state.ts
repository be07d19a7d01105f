import { isDeepStrictEqual } from 'node:util';
import { orUndefined } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { Adoption, fits, hasGetter } from './adoption.ts';
import type { FirstState } from './first-state.ts';
import { childrenOf, sortOf } from './state-objects.ts';
import { isObject } from './state-picture.ts';
import { storingCodec } from './storing-codec.ts';

/**
 * What `init` has made in a kind with events, during one replay. A log begins with that state if it may vary. Fields that a later release
 * adds to `init` follow in further entries.
 */
export class SavedFirstState {
  readonly #first: FirstState;
  readonly #codec: ValueCodec;
  readonly #warn: (text: string) => void;
  #state: unknown;
  /** The serializable part of the state, before any event. */
  #packed: Uint8Array | undefined;
  /** The other parts by their paths. */
  readonly #rest: Map<string, unknown> = new Map();
  /** False: it may have opened something, which a second `init` would do again. */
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
    this.#mayRepeat = !others.some(mayBeOpen);
    const records = [...objectsOf(this.#state)].filter(isRecord);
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
      return this.#hasCode && sortOf(made) !== 'record';
    };
    const addsToElement = (value: unknown): boolean => isOlder || !first.isAsync || first.isBlank(value);
    const givesWay = (path: string, old: unknown, made: unknown): boolean => {
      if (first.isBlank(old)) return true;
      // What an async `init` has loaded may have another type by chance.
      const isNewShape = isOlder || (!first.isAsync && (isObject(old) || isObject(made)));
      const outcome = isNewShape ? 'Its saved value is not used.' : 'Raise "version" to give up the saved value.';
      this.#warn(`init makes another type for ${path} than it once did. ${outcome}`);
      return isNewShape;
    };
    new Adoption({ isPartial, isOlder, isOwn, addsToElement, givesWay }).adopt(this.#state, saved);
  }

  /** What the log must get after the replay. @throws ClusterError `not_serializable` if a part of a new actor varies, and cannot be saved */
  async unsaved(isNew: boolean): Promise<{ readonly value: unknown; readonly waitsForEvent: boolean } | undefined> {
    if (isNew && this.#rest.size > 0 && this.#mayRepeat) await this.#expectConstantRest();
    if (this.#packed === undefined) return undefined;
    const first = this.#first;
    const made = this.#codec.unpack(this.#packed);
    const isWhole = !this.#hasEvents && this.#saved.length === 0;
    const value = isWhole ? this.#dataOf(this.#state, new Map()) : this.#added(made, this.#state, this.#saved);
    if (value === undefined) return undefined;
    // A name that was only read leaves no log, but events must keep the zeros that they were counted from.
    if (first.isBlank(value)) return isWhole && first.isAsync ? { value, waitsForEvent: true } : undefined;
    const pack = (state: unknown): Uint8Array => this.#pack(this.#dataOf(state, new Map()));
    const varies = first.varies(made, this.#packed, this.#mayRepeat ? pack : undefined);
    return varies ? { value, waitsForEvent: false } : undefined;
  }

  async #expectConstantRest(): Promise<void> {
    await this.#first.tick();
    const again = new Map<string, unknown>();
    this.#dataOf(this.#first.again(), again);
    for (const [path, part] of again) {
      if (isDeepStrictEqual(valuesOf(part), valuesOf(this.#rest.get(path)))) continue;
      const text = `${path} cannot be saved, and init makes another one each time, so a restart would lose it. Keep what varies as plain data.`;
      throw new ClusterError('not_serializable', text, { detail: path });
    }
  }

  /** The fields of `made` that no entry has, and that no event has changed. */
  #added(made: unknown, now: unknown, saved: readonly unknown[]): unknown {
    if (!isRecord(made) || !isRecord(now)) return undefined;
    const fields = Object.entries(made).flatMap(([name, value]): [string, unknown][] => {
      const records = saved.filter(isRecord).filter((record) => Object.hasOwn(record, name));
      const known = records.map((record) => record[name]).filter((old) => fits(value, old));
      if (isRecord(value)) {
        const added = this.#added(value, now[name], known);
        return added === undefined ? [] : [[name, added]];
      }
      const isAdded = known.length === 0 && !this.#first.isBlank(value) && isDeepStrictEqual(value, now[name]);
      return isAdded ? [[name, value]] : [];
    });
    return fields.length > 0 ? Object.fromEntries(fields) : undefined;
  }

  /** The value without the fields that cannot be packed, which `rest` gets. */
  #dataOf(value: unknown, rest: Map<string, unknown>, path = 'state', owners: readonly unknown[] = []): unknown {
    if (orUndefined(() => this.#pack(value)) !== undefined) return value;
    if (!isRecord(value) || owners.includes(value)) {
      rest.set(path, value);
      return undefined;
    }
    const fields = Object.entries(value).map(
      ([name, field]) => [name, this.#dataOf(field, rest, `${path}.${name}`, [...owners, value])] as const,
    );
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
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

function objectsOf(root: unknown): Set<object> {
  const objects = new Set<object>(isObject(root) ? [root] : []);
  for (const object of objects) for (const child of childrenOf(object)) if (isObject(child)) objects.add(child);
  return objects;
}

/** All data in it. Symbols may be new at each call, and do not count. */
function valuesOf(root: unknown): unknown[] {
  const values = [...objectsOf(root)].flatMap((object) => [...childrenOf(object)]);
  return values.filter((value) =>
    isObject(value) ? ['date', 'bytes'].includes(sortOf(value)) : typeof value !== 'symbol',
  );
}
