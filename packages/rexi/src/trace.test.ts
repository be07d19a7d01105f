import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { castTrace, isCorrelationId, isTraceparent, isTracestate, traceOf } from './trace.ts';
import { seededEntropy } from './testing/seeded-entropy.ts';

const id = '4bf92f3577b34da6a3ce929d0e0e4736';
const span = '00f067aa0ba902b7';
const parent = `00-${id}-${span}-01`;
const entropy = seededEntropy('traces');
const random = (bytes: number[]) => ({ bytes: () => Uint8Array.from(bytes) });

describe('A traceparent', () => {
  it.each([parent, `00-${id}-${span}-00`, `01-${id}-${span}-01`, `cc-${id}-${span}-01-what-the-future-brings`])(
    'is %s',
    (text) => expect(isTraceparent(text)).toBe(true),
  );

  it.each([
    ['nothing', undefined],
    ['empty', ''],
    ['with the forbidden version ff', `ff-${id}-${span}-01`],
    ['of version 00 with additional data', `${parent}-more`],
    ['of a later version without a dash before the additional data', `01-${id}-${span}-01more`],
    ['with a trace id of zeros', `00-${'0'.repeat(32)}-${span}-01`],
    ['with a span id of zeros', `00-${id}-${'0'.repeat(16)}-01`],
    ['in upper case', parent.toUpperCase()],
    ['that is too short', parent.slice(0, -1)],
    ['with two lines', `${parent}\n`],
    ['with two values, as headers may have', [parent, parent]],
  ])('is not valid %s', (_what, value) => expect(isTraceparent(value)).toBe(false));
});

describe('A tracestate', () => {
  it.each(['', 'rojo=00f067aa0ba902b7', 'fw529a3039@dt=FfD , congo=t61rcWkgMzE', 'a=b,,c=d', '0a/b-c_d*e= x'])(
    'is %j',
    (text) => expect(isTracestate(text)).toBe(true),
  );

  it.each([
    ['a key without a value', 'rojo'],
    ['with a duplicate key', 'a=1,a=2'],
    ['with a key in upper case', 'A=1'],
    ['with a comma or equals sign in a value', 'a=b=c'],
    ['with a second line', 'a=b\nc'],
    ['with more than 32 members', Array.from({ length: 33 }, (_, i) => `k${i}=v`).join(',')],
    ['with a value of more than 256 characters', `a=${'x'.repeat(257)}`],
    ['no text', 3],
  ])('is not valid %s', (_what, value) => expect(isTracestate(value)).toBe(false));
});

describe('A tracestate of more than 512 characters', () => {
  const entry = (key: string, length: number): string => `${key}=`.padEnd(length, 'x');
  const [a, b, c, d, e] = [entry('a', 128), entry('b', 128), entry('c', 128), entry('d', 125), entry('e', 3)];
  const [long, longer] = [entry('long', 200), entry('longer', 250)];

  it.each([
    ['loses its last entries', [a, b, c, d, e], [a, b, c, d]],
    ['loses long entries first', [longer, a, b, c, e], [a, b, c, e]],
    ['keeps the long entries that fit', [long, longer, a, e], [long, a, e]],
    ['loses only its spaces if that is enough', [a, b, c, ' '.repeat(100_000) + d], [a, b, c, d]],
    ['is left out if its only entry is too long', [entry('k'.repeat(256), 513)], []],
  ])('%s', (_what, given, kept) => {
    const tracestate = given.join();
    expect(isTracestate(tracestate)).toBe(true);
    expect(castTrace({ traceparent: parent, tracestate }, entropy)?.state).toBe(kept.join());
  });
});

it('A correlation id has 1 to 128 characters without line breaks', () => {
  expect(['order 4711', 'ü'.repeat(128)].map(isCorrelationId)).toEqual([true, true]);
  for (const value of ['', 'x'.repeat(129), 'a\nb', 'a\u2028b', 'a\u202eb', '\ud800', 7]) {
    expect(isCorrelationId(value)).toBe(false);
  }
});

describe('The trace of a cast', () => {
  it('is absent if the caller has none', () => {
    expect(castTrace(undefined, entropy)).toBeUndefined();
    expect(castTrace({}, entropy)).toBeUndefined();
  });

  it('keeps trace id, state and correlation id, and gets its own span', () => {
    const cast = castTrace(
      { traceparent: parent, tracestate: 'a=b', correlationId: 'order 1' },
      random([1, 2, 3, 4, 5, 6, 7, 8]),
    );
    expect(traceOf(cast!, 0x2f)).toEqual({
      traceparent: `00-${id}-0102030405060727-01`,
      tracestate: 'a=b',
      correlationId: 'order 1',
    });
  });

  it("has version 00 and its flags, whatever version the caller's has", () => {
    const cast = castTrace({ traceparent: `cc-${id}-${span}-ff-more` }, entropy);
    expect(traceOf(cast!, 1).traceparent).toMatch(new RegExp(`^00-${id}-[0-9a-f]{16}-03$`));
  });

  it('may be just a correlation id', () => {
    expect(traceOf(castTrace({ correlationId: 'x' }, entropy)!, 1)).toEqual({ correlationId: 'x' });
  });

  it('has a span that differs from all other casts, and is never zero', () => {
    const counters = fc.uniqueArray(fc.integer({ min: 1, max: 2 ** 48 - 1 }), { minLength: 2, maxLength: 20 });
    const bytes = fc.array(fc.constantFrom(0, 1, 255), { minLength: 8, maxLength: 8 });
    fc.assert(
      fc.property(counters, bytes, (all, from) => {
        const cast = castTrace({ traceparent: parent }, random(from))!;
        const spans = all.map((counter) => traceOf(cast, counter).traceparent!);
        expect(new Set(spans).size).toBe(all.length);
        expect(spans.every(isTraceparent)).toBe(true);
      }),
    );
  });
});
