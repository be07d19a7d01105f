import type { ValueLimits } from '../limits.ts';
import { ScalarWriter } from './scalar-writer.ts';
import { fitsRecord } from '../shape.ts';
import { Ext, HEAVY, MAX_FIELDS, MAX_RECORDS, unfitField } from '../wire.ts';

/** The size of an empty binary, the smallest value with a weight. */
const emptyBinary = 2;

/** Objects smaller than this, in bytes, are not tracked in `written`, so they may occur any number of times. */
const minRemembered = 256;

/** The lowest id of a record. */
const firstRecord = 0x40;

/** The keys of a record. */
interface Layout {
  readonly keys: readonly string[];
  /** The definition of the record, which its first values follow. */
  readonly definition: Uint8Array;
  /** The last message that defined this layout, and the layout's record id in that message. */
  message: number;
  id: number;
  /** The layouts of the records in its fields. */
  readonly inner: Layouts;
}

/** The layout that was last written at each position. The next value probably has the same layout there. */
type Layouts = (Layout | undefined)[];

/**
 * Writes plain values without copying them first: objects, arrays, strings, numbers, dates and binaries. Everything
 * else is left to the codec, which also reports invalid values, and would write the same bytes.
 *
 * Each subclass states its gain. The largest is that of `BatchWriter`, without which 23 % fewer small rows arrive per
 * second: `npm run bench -- rows --only rows/100B/1node/by-row`.
 */
export abstract class PlainWriter extends ScalarWriter {
  readonly #limits: ValueLimits;
  /** No message of this size can have too many items, so they need not be counted. */
  protected readonly maxBytes: number;
  /**
   * The large objects that were written. A value that contains one of them twice is left to the codec, which measures
   * it without a copy: written out, a small value could be huge. Undefined: the size limit is too low for that to
   * matter.
   */
  protected written: Set<object> | undefined;
  #layouts: Layout[] = [];
  #rootLayouts: Layouts = [];
  #message = 1;
  /** The first `#records` of these are the records that the message defines, in the order of their ids. */
  readonly #defined: Layout[] = [];
  #records = 0;
  /**
   * Whether every record of the message so far had the same keys as the previous record at its position. If so, the
   * next record is written without comparing its keys first.
   */
  #isUniform = true;

  constructor(limits: ValueLimits) {
    super();
    this.#limits = limits;
    this.maxBytes = Math.floor((limits.items * emptyBinary) / HEAVY);
  }

  /** Begins a new message, in which no record is defined yet. */
  protected begin(at: number): void {
    this.at = at;
    this.#message++;
    this.#records = 0;
    this.#isUniform = true;
    // Empty a full cache, or layouts with new keys could never be added.
    if (this.#layouts.length === MAX_RECORDS) this.#forget();
  }

  /**
   * Clears both caches. Otherwise a dropped layout would still be found by position, and keep its inner layouts in
   * memory.
   */
  #forget(): void {
    this.#layouts = [];
    this.#rootLayouts = [];
  }

  /** Adds a value unless the message would then exceed `sizeLimit` bytes. False: nothing was added. */
  protected write(value: unknown, sizeLimit: number): boolean {
    if (sizeLimit > this.maxBytes) return false;
    this.limitTo(sizeLimit);
    const wasUniform = this.#isUniform;
    return this.#writeOrUndo(value) || (wasUniform && !this.#isUniform && this.#writeOrUndo(value));
  }

  /** Writes all of the value, or nothing. */
  #writeOrUndo(value: unknown): boolean {
    const { at } = this;
    const records = this.#records;
    this.written?.clear();
    try {
      if (this.#value(value, 0, this.#rootLayouts, 0)) return true;
    } catch {
      // A getter has thrown. The codec reports that error.
    }
    this.at = at;
    // Undefine the records whose definitions were in the discarded bytes.
    while (this.#records > records) this.#defined[--this.#records]!.message = 0;
    return false;
  }

  /** `last[place]`: the layout that a record at this position had last. */
  #value(value: unknown, depth: number, last: Layouts, place: number): boolean {
    // A switch over `typeof` would compute its text.
    if (typeof value === 'string') return this.text(value);
    if (typeof value === 'number') return this.number(value);
    if (typeof value === 'object') {
      if (value === null) return this.token(0xc0);
      const { at } = this;
      return this.#object(value, depth + 1, last, place) && (this.at - at < minRemembered || this.#isNew(value));
    }
    if (typeof value === 'boolean') return this.token(value ? 0xc3 : 0xc2);
    if (typeof value === 'bigint') return this.bigint(value);
    return value === undefined && this.undefined();
  }

  #isNew(part: object): boolean {
    const { written } = this;
    return written === undefined || written.size < written.add(part).size;
  }

  #object(value: object, depth: number, last: Layouts, place: number): boolean {
    if (depth > this.#limits.depth) return false;
    // Once it has read a field, V8 knows the prototype of a usual shape. Otherwise it has to call its runtime.
    // Any other field than `then`, which `await` reads too, could make a lazy value fetch its object.
    if (
      !Array.isArray(value) &&
      (value as { readonly then?: unknown }).then === undefined &&
      Object.getPrototypeOf(value) === Object.prototype
    )
      return this.#record(value as Record<string, unknown>, depth, last, place);
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (prototype === Object.prototype || prototype === null)
      return this.#record(value as Record<string, unknown>, depth, last, place);
    if (prototype === Array.prototype) return Array.isArray(value) && this.#list(value, depth, last, place);
    // Shared memory is left to `Walk`, which rejects it in arguments.
    if (prototype === Buffer.prototype)
      return !((value as Uint8Array).buffer instanceof SharedArrayBuffer) && this.binary(value as Uint8Array);
    return prototype === Date.prototype && this.date(value as Date);
  }

  #record(value: Readonly<Record<string, unknown>>, depth: number, last: Layouts, place: number): boolean {
    let layout = last[place];
    if (
      layout === undefined ||
      !((this.#isUniform && layout.message === this.#message) || hasKeys(value, layout.keys))
    ) {
      layout = this.#layoutOf(Object.keys(value));
      if (layout === undefined) return false;
      last[place] = layout;
    }
    if (!(layout.message === this.#message ? this.token(layout.id) : this.#define(layout))) return false;
    const { keys, inner } = layout;
    let at = 0;
    // V8 reads the fields in this loop without a look-up. The keys are still compared: they may differ from the layout,
    // or a getter may have changed them.
    for (const key in value) {
      if (!Object.prototype.hasOwnProperty.call(value, key)) continue;
      if (key !== keys[at]) return this.#differs();
      if (!this.#value(value[key], depth, inner, at++)) return false;
    }
    return at === keys.length || this.#differs();
  }

  #differs(): false {
    this.#isUniform = false;
    return false;
  }

  #define(layout: Layout): boolean {
    const { at } = this;
    if (this.#records === MAX_RECORDS || !this.copy(layout.definition)) return false;
    layout.message = this.#message;
    layout.id = this.bytes[at + 2] = firstRecord + this.#records;
    this.#defined[this.#records++] = layout;
    return true;
  }

  #layoutOf(keys: readonly string[]): Layout | undefined {
    const known = this.#layouts.find((layout) => isSame(layout.keys, keys));
    if (known !== undefined) return known;
    if (this.#layouts.length === MAX_RECORDS || keys.length > MAX_FIELDS) return undefined;
    if (keys.some((key) => !fitsRecord(key) || unfitField(key, this.#limits.keyBytes) !== undefined)) return undefined;
    const layout = { keys, definition: definitionOf(keys), message: 0, id: 0, inner: [] };
    this.#layouts.push(layout);
    return layout;
  }

  #list(value: readonly unknown[], depth: number, last: Layouts, place: number): boolean {
    const { length } = value;
    // Each item takes a byte or more.
    if (!this.room(3 + length) || !this.listHead(length)) return false;
    for (let i = 0; i < length; i++) if (!this.#value(value[i], depth, last, place)) return false;
    return true;
  }
}

function hasKeys(value: object, keys: readonly string[]): boolean {
  let at = 0;
  for (const key in value) if (Object.prototype.hasOwnProperty.call(value, key) && key !== keys[at++]) return false;
  return at === keys.length;
}

function isSame(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every((key, at) => key === others[at]);
}

/** Writes the keys of a record. */
class Definition extends ScalarWriter {
  of(keys: readonly string[]): Uint8Array {
    this.limitTo(Infinity);
    for (const byte of [0xd4, Ext.record, firstRecord]) this.token(byte);
    this.listHead(keys.length);
    for (const key of keys) this.text(key);
    return this.bytes.subarray(0, this.at);
  }
}

function definitionOf(keys: readonly string[]): Uint8Array {
  return new Definition().of(keys);
}
