import type { RefHook } from '@muster/rexi';
import fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { anyCharacter } from '@muster/rigs/characters';
import { ObjectRef, refHook } from '../object-ref.ts';
import { headerBytes, Tag, tagOf, withHeader } from './form.ts';
import { registerSerializer, unregisterSerializer } from './serializers.ts';
import { storeCodec } from './store-codec.ts';

const nowhere: RefHook = refHook({
  get: () => Promise.reject(new Error('nowhere')),
  exists: async () => false,
  drop: async () => undefined,
});
const codec = storeCodec(nowhere);
const round = (value: unknown, shared = false): unknown => codec.decode(codec.encode(value), shared);

describe('bytes', () => {
  it('are stored unchanged and without a copy, so that other programs can read the file', () => {
    const bytes = Buffer.from('any bytes');
    expect(codec.encode(bytes)).toBe(bytes);
  });

  it('are returned as a copy, or share memory if nobody can change them', () => {
    const bytes = Buffer.from('any bytes');
    const [own, shared] = [codec.decode(bytes, false), codec.decode(bytes, true)] as [Buffer, Buffer];
    bytes[0] = 0x41;
    expect([own.toString(), shared.toString()]).toEqual(['any bytes', 'Any bytes']);
  });

  it('are restored whatever their first bytes are', () => {
    for (const tag of [...Object.values(Tag), 0, 99]) {
      const bytes = withHeader(tag, 0, 3).fill(7, headerBytes);
      expect(round(bytes)).toEqual(bytes);
      expect(round(bytes.subarray(0, headerBytes - 1))).toEqual(bytes.subarray(0, headerBytes - 1));
    }
  });
});

describe('objects of a later build', () => {
  /** A text, as if version 2 had the same beginning. */
  const later = Buffer.from(codec.encode('text'));
  later[3] = 2;

  it('are rejected with their version, and not treated as bytes', () => {
    expect(() => codec.decode(later, false)).toThrow('it has version 2, and this build reads version 1');
    expect(() => codec.decode(withHeader(99, 0, 4), false)).toThrow('it has form 99');
  });

  it('are bytes if they were put as bytes, also for the first release', () => {
    expect(round(later)).toEqual(later);
    expect(tagOf(codec.encode(later))).toBe(Tag.bytes);
  });
});

describe('typed arrays', () => {
  const arrays = [
    new Float64Array([1.5, -2]),
    new Int16Array([1, -2, 3]),
    new BigInt64Array([1n, -2n]),
    new Uint8ClampedArray([1, 2]),
    new Float32Array(),
    new Uint32Array([1, 2, 3, 4]).subarray(1, 3),
  ];

  it('keep their types', () => {
    for (const array of arrays) {
      const back = round(array) as typeof array;
      expect([back.constructor, back]).toEqual([array.constructor, array]);
    }
    expect(round(new Uint8Array([1, 2]).buffer)).toEqual(new Uint8Array([1, 2]).buffer);
  });

  it('share the memory of the object only if nobody can change it', () => {
    const object = codec.encode(new Float64Array([1, 2]));
    expect((codec.decode(object, true) as Float64Array).buffer).toBe(object.buffer);
    expect((codec.decode(object, false) as Float64Array).buffer).not.toBe(object.buffer);
  });

  it('are restored from bytes at any offset', () => {
    const object = codec.encode(new Float64Array([1, 2]));
    const shifted = Buffer.concat([Buffer.of(0), object]).subarray(1);
    expect(codec.decode(shifted, true)).toEqual(new Float64Array([1, 2]));
  });

  it('of a table share memory, each column with its own part', () => {
    const table = {
      year: new Int32Array(300).fill(2026),
      amount: new Float64Array(300).fill(0.5),
      valid: Buffer.alloc(38, 255),
    };
    const object = codec.encode(table);
    expect(tagOf(object)).toBe(Tag.columns);
    expect(round(table)).toEqual(table);
    const { year, amount } = codec.decode(object, true) as typeof table;
    expect([year.buffer, amount.buffer]).toEqual([object.buffer, object.buffer]);
    expect(year.buffer).toBe(object.buffer);
  });

  it('of a table with unusual names and no rows are restored', () => {
    const table = Object.fromEntries([
      ['constructor', new Int8Array(1_025)],
      ['', new Float32Array()],
    ]);
    expect(round(table)).toEqual(table);
  });
});

describe('text', () => {
  it('is UTF-8 after its header', () => {
    expect(Buffer.from(codec.encode('Köln')).subarray(headerBytes).toString()).toBe('Köln');
    expect(round('Köln')).toBe('Köln');
    expect(round('')).toBe('');
  });

  it('with half a surrogate pair is restored', () => {
    expect(round('a\ud800b')).toBe('a\ud800b');
  });
});

describe('a serializer with a name', () => {
  class Point {
    readonly x: number;
    constructor(x: number) {
      this.x = x;
    }
  }
  const points = {
    accepts: (value: unknown): value is Point => value instanceof Point,
    encode: ({ x }: Point) => Buffer.from(`${x}`),
    decode: (bytes: Uint8Array) => new Point(Number(Buffer.from(bytes).toString())),
  };
  afterEach(() => unregisterSerializer('point'));

  it('writes and reads its values', () => {
    registerSerializer('point', points);
    expect(round(new Point(7))).toEqual(new Point(7));
  });

  it('is named in the error if it is not registered', () => {
    registerSerializer('point', points);
    const object = codec.encode(new Point(7));
    unregisterSerializer('point');
    expect(() => codec.decode(object, false)).toThrow('"point" wrote, which is not registered here');
  });

  it('is rejected if its name is invalid or taken, and if it returns no bytes', () => {
    registerSerializer('point', { ...points, encode: () => 'text' as never });
    expect(() => registerSerializer('point', points)).toThrow('registered already');
    expect(() => registerSerializer('no name', points)).toThrow('1 to 64');
    expect(() => codec.encode(new Point(1))).toThrow('made no bytes');
  });
});

describe('everything else', () => {
  it('is packed, with references as their keys', () => {
    const value = { when: new Date(0), list: [1n, null, undefined], map: new Map([[1, new Set(['a'])]]) };
    expect(round(value)).toEqual(value);
    expect((round({ ref: new ObjectRef('memory.a') }) as { ref: ObjectRef }).ref.key).toBe('memory.a');
  });

  it('is restored equally', () => {
    const leaf = fc.oneof(
      fc.string({ unit: anyCharacter }),
      fc.double(),
      fc.boolean(),
      fc.constant(null),
      fc.uint8Array(),
    );
    const names = fc.string().filter((name) => name !== '__proto__');
    fc.assert(
      fc.property(fc.oneof(leaf, fc.array(leaf), fc.dictionary(names, leaf, { noNullPrototype: true })), (value) => {
        expect(plain(round(value))).toEqual(plain(value));
      }),
      { numRuns: 300 },
    );
  });

  it('is rejected if the data cannot be decoded, and never executed', () => {
    const object = withHeader(99, 0, 4);
    expect(() => codec.decode(object, false)).toThrow('form 99');
    const cut = codec.encode({ a: new Float64Array(200) }).subarray(0, 700);
    expect(() => codec.decode(cut, false)).toThrow('column');
    expect(() => codec.decode(withHeader(Tag.array, 77, 4), false)).toThrow('no known class');
    expect(() => codec.decode(withHeader(Tag.value, 0, 4).fill(0xc1, headerBytes), false)).toThrow('rejected');
    expect(() => codec.encode({ run: () => 1 })).toThrow('run');
  });

  it('is rejected above the maximum size of an object', () => {
    const small = storeCodec(nowhere, { bytes: 100 });
    const values = [Buffer.alloc(101), 'x'.repeat(93), new Float64Array(12), { a: new Float64Array(200) }];
    for (const value of values)
      expect(() => small.encode(value)).toThrow(expect.objectContaining({ code: 'not_serializable' }));
    expect(small.encode(Buffer.alloc(100))).toHaveLength(100);
  });

  it('is decoded or rejected for any bytes after a header, without other errors', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 8 }),
        fc.nat(255),
        fc.uint8Array({ maxLength: 64 }),
        (tag, argument, body) => {
          const object = withHeader(tag, argument, body.length);
          object.set(body, headerBytes);
          try {
            codec.decode(object, false);
          } catch (error) {
            expect(error).toBeInstanceOf(Error);
          }
        },
      ),
      { numRuns: 500 },
    );
  });
});

/** Bytes come as Buffers. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value];
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, plain(each)]));
}
