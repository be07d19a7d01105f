import { ProtocolError } from '@muster/base';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rounds } from '../testing/rounds.ts';
import { CloseCode } from '../close-code.ts';
import { decodeMessage, encodeMessage } from './codec.ts';
import { maxListed } from './layout.ts';
import { layouts } from './layouts.ts';
import type { Message, MessageType } from './message.ts';
import { anyMessage, anyOf, spoken, writeMessage } from '../../test/spoken.ts';

const bounded = { interruptAfterTimeLimit: 4_000 };
const everything = (): boolean => true;
const encoded = (message: Message): Buffer => Buffer.concat(encodeMessage(message, everything));
const badMessage = expect.objectContaining({ code: 'protocol_error', closeCode: CloseCode.badMessage });

/** The position at which a message without a length ends, so that every shorter form is cut off. */
const endsInRest = (type: MessageType): boolean =>
  spoken.find((one) => one.type === type)?.fields.at(-1)?.[1].is === 'rest';

/** The shortest form of a message, with empty lists, strings and payloads. */
function min(type: MessageType): number {
  const sizes = { uint: 0, flag: 1, text: 2, bytes: 4, rest: 0, fixed: 0, optional: 1, added: 0, list: 4, group: 0 };
  const { fields } = spoken.find((one) => one.type === type)!;
  return fields.reduce((sum, [, shape]) => sum + (shape.is === 'uint' ? shape.bytes : sizes[shape.is]), 1);
}

describe.each(spoken.map(({ type }) => type))('%s', (type) => {
  it('is written as the specification says, and read back unchanged', () => {
    fc.assert(
      fc.property(anyOf(type), (message) => {
        const bytes = encoded(message);
        expect(bytes.toString('hex')).toBe(writeMessage(message).toString('hex'));
        expect(decodeMessage(bytes)).toEqual(message);
      }),
      { ...bounded, numRuns: 50 },
    );
  });

  it('is rejected when it is cut off anywhere', () => {
    fc.assert(
      fc.property(anyOf(type), (message) => {
        const bytes = encoded(message);
        const end = endsInRest(type) ? min(type) : bytes.length;
        // For a long string, the first and last bytes are enough.
        for (let at = 0; at < end; at += at > 60 && at < end - 60 ? 97 : 1) {
          expect(() => decodeMessage(bytes.subarray(0, at))).toThrow(badMessage);
        }
      }),
      { ...bounded, numRuns: 10 },
    );
  });

  if (endsInRest(type)) return;
  it('is rejected with an extra byte', () => {
    fc.assert(
      fc.property(anyOf(type), fc.uint8Array({ minLength: 1, maxLength: 9 }), (message, extra) => {
        expect(() => decodeMessage(Buffer.concat([encoded(message), extra]))).toThrow(badMessage);
      }),
      { ...bounded, numRuns: 20 },
    );
  });
});

describe('An invalid message', () => {
  it('has an unknown tag', () => {
    const known = new Set(Object.values(layouts).map(({ tag }) => tag));
    for (let tag = 0; tag < 256; tag++) {
      if (known.has(tag)) continue;
      expect(() => decodeMessage(Buffer.of(tag, 0, 0, 0, 0, 0, 0))).toThrow(badMessage);
    }
  });

  it.each(['cast', 'kill'])('has a %s of more than 4096 items, however short they are', (type) => {
    const message = (count: number): Message =>
      type === 'kill'
        ? { type, confirm: 0, grace: 0, counters: Array.from({ length: count }, (_, i) => i) }
        : {
            type: 'cast',
            job: 'j',
            timeLeft: 0,
            priority: 1,
            args: Buffer.alloc(0),
            parts: Array.from({ length: count }, (_, i) => ({ counter: i, shard: Buffer.alloc(0) })),
          };
    const max = Buffer.concat(encodeMessage(message(maxListed)));
    expect(decodeMessage(max)).toEqual(message(maxListed));
    const at = max.lastIndexOf(Buffer.from([0, 0, maxListed >> 8, maxListed & 0xff]));
    const item = Buffer.alloc(type === 'kill' ? 6 : 10);
    const more = Buffer.concat([max, item]);
    more.writeUInt32BE(maxListed + 1, at);
    expect(() => decodeMessage(more)).toThrow(badMessage);
    expect(() => encodeMessage(message(maxListed + 1))).toThrow('exceeds the limit of 4096');
  });

  it('has a list that counts more items than it has bytes for, which is detected before memory is allocated', () => {
    const counting = (count: number): Buffer =>
      Buffer.from(`08${'00'.repeat(6)}${count.toString(16).padStart(8, '0')}`, 'hex');
    for (const count of [1, 2 ** 20, 2 ** 32 - 1]) {
      expect(() => decodeMessage(counting(count))).toThrow(`counts ${count} items`);
      expect(() => decodeMessage(counting(count))).toThrow(badMessage);
    }
    expect(decodeMessage(counting(0))).toEqual({ type: 'kill', confirm: 0, grace: 0, counters: [] });
  });

  it.each([
    ['a lone continuation byte', '80'],
    ['an overlong slash', 'c0af'],
    ['half a surrogate pair', 'eda080'],
    ['a character cut short', 'e282'],
    ['a code point beyond the last', 'f4908080'],
  ])('has a string with %s', (_what, hex) => {
    const text = Buffer.from(hex, 'hex');
    expect(() => decodeMessage(Buffer.concat([Buffer.of(26, 0, text.length), text]))).toThrow(badMessage);
    expect(() => decodeMessage(Buffer.concat([Buffer.of(26, 0, text.length), text]))).toThrow('not UTF-8');
  });

  it('has a string that exceeds the limit of its field', () => {
    const long = Buffer.concat([Buffer.of(26, 0x10, 0x01), Buffer.alloc(4097, 'x')]);
    expect(() => decodeMessage(long)).toThrow('more than 4096');
  });

  it('has a flag of 2', () => {
    expect(() => decodeMessage(Buffer.of(28, 0, 0, 0, 1, 2))).toThrow(badMessage);
  });

  it('never causes any error other than a ProtocolError', () => {
    const damage = fc.record({ at: fc.nat(), byte: fc.nat(255), drop: fc.nat(3) });
    fc.assert(
      fc.property(anyMessage, fc.array(damage, { minLength: 1, maxLength: 4 }), (message, harms) => {
        let bytes = encoded(message);
        for (const { at, byte, drop } of harms) {
          const place = at % bytes.length;
          bytes = Buffer.concat([bytes.subarray(0, place), Buffer.of(byte), bytes.subarray(place + drop)]);
        }
        try {
          const read = decodeMessage(bytes);
          // Valid messages have a single form, except for unknown added fields.
          if (bytes[0] !== 0) expect(encoded(read).toString('hex')).toBe(bytes.toString('hex'));
        } catch (error) {
          expect(error).toBeInstanceOf(ProtocolError);
          expect(error).toEqual(badMessage);
        }
      }),
      { ...bounded, numRuns: rounds(1_000) },
    );
  });
});

describe('A message that does not match its layout', () => {
  it.each<[string, Message]>([
    ['a number that is too large', { type: 'killed', confirm: 2 ** 32 }],
    ['a negative number', { type: 'ping', counter: -1 }],
    ['a fraction', { type: 'heartbeat', stamp: 0.5 }],
    ['a string that is too long', { type: 'go-away', reason: 'x'.repeat(4_097) }],
  ])('is not encoded: %s', (_what, message) => {
    expect(() => encodeMessage(message)).toThrow(RangeError);
  });

  it('does not affect the next one', () => {
    expect(() => encodeMessage({ type: 'rows', counter: 1, first: 1, count: -1, batch: Buffer.of(7) })).toThrow(
      RangeError,
    );
    expect(encoded({ type: 'fence' })).toEqual(Buffer.of(12));
  });
});

it('the payload is a separate part without copying, and earlier messages do not change', () => {
  const value = Buffer.from('payload');
  const [head, tail, ...more] = encodeMessage({ type: 'reply', counter: 7, value });
  expect(tail).toBe(value);
  expect(more).toEqual([]);
  const args = Buffer.alloc(70_000, 1);
  const large = encodeMessage({ type: 'cast', job: 'j', timeLeft: 0, priority: 0, args, parts: [] });
  encodeMessage({ type: 'heartbeat', stamp: 2 ** 48 - 1 });
  expect(Buffer.from(head ?? []).toString('hex')).toBe('10000000000007');
  expect(decodeMessage(Buffer.concat(large))).toMatchObject({ type: 'cast', args });
});
