import { describe, expect, it } from 'vitest';
import { BatchWriter } from './batch-writer.ts';
import { valueLimits } from './limits.ts';
import { ValueCodec } from './value-codec.ts';
import { hasEscapedKeys } from './wire.ts';

const codec = new ValueCodec();
const long = `\ufeff${'é'.repeat(100)}`;

describe('A key that decoders would change', () => {
  it.each([
    ['an object', { first: 0, '\ufeffid': 1, id: 2, '\0\ufeffid': 3, [long]: 4 }],
    ['a Map', new Map<unknown, unknown>([[1, 0], ['__proto__', { polluted: true }], ['\0__proto__', 2], ['\0', 3], [long, 4]])], // prettier-ignore
    ['an object among more shapes than a message defines', Array.from({ length: 100 }, (_, n) => ({ [`k${n}`]: { [long]: n } }))], // prettier-ignore
  ])('arrives unchanged and in its place in %s', (_where, value) => {
    const packed = codec.pack(value);
    const [row] = codec.unpackRows(codec.packRows([value, 1].map((each) => codec.snapshot(each))), 2);
    for (const read of [codec.unpack(packed), row]) {
      expect(read).toStrictEqual(value);
      expect(codec.pack(read)).toEqual(packed);
    }
    expect(hasEscapedKeys(packed)).toBe(true);
    expect(new BatchWriter(valueLimits).add(value, 65_536)).toBe(false);
    expect('polluted' in {}).toBe(false);
  });

  it('arrives as a field of an error and as an item of a Set, which earlier builds read too', () => {
    const packed = codec.pack([Object.assign(new Error('no'), { [long]: 1 }), new Set([long, '__proto__'])]);
    expect(codec.unpack(packed)).toMatchObject([{ [long]: 1 }, new Set([long, '__proto__'])]);
    expect(hasEscapedKeys(packed)).toBe(false);
  });

  it('has these bytes', () => {
    expect(codec.pack({ '\ufeff': 1 }).toString('hex')).toBe('1382a100a66f626a656374a400efbbbf01');
    expect(codec.pack(new Map([['__proto__', 1]])).toString('hex')).toBe('1382a100a36d6170aa005f5f70726f746f5f5f01');
  });

  it('is rejected as "__proto__" of an object, also with an escape', () => {
    const bytes = Buffer.from('1382a100a66f626a656374aa005f5f70726f746f5f5f01', 'hex');
    expect(() => codec.unpack(bytes)).toThrow('an object with the key "__proto__"');
  });

  it('counts its escape for the limit of keys', () => {
    const keyOf = (bytes: number): object => ({ [`\ufeff${'x'.repeat(bytes - 3)}`]: 1 });
    expect(codec.unpack(codec.pack(keyOf(8_191)))).toEqual(keyOf(8_191));
    expect(() => codec.pack(keyOf(8_192))).toThrow('the key is longer');
  });
});
