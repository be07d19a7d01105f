import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { applyChange, changeBetween, isChange } from './state-change.ts';
import { withVersion } from './state-version.ts';

describe('The change between two packed states', () => {
  it('makes the later one of the earlier one, whichever parts they share', () => {
    const part = fc.oneof(
      fc.uint8Array({ maxLength: 80, size: 'max' }),
      fc.nat(5_000).map((length) => new Uint8Array(length)),
    );
    const order = fc.array(fc.nat(7), { maxLength: 100, size: 'max' });
    fc.assert(
      fc.property(fc.array(part, { minLength: 8, maxLength: 8 }), order, order, (parts, ...orders) => {
        const [before, after] = orders.map((one) => Buffer.concat(one.map((at) => parts[at] as Uint8Array)));
        expect(
          applyChange(before as Buffer, changeBetween(before as Buffer, after as Buffer)).equals(after as Buffer),
        ).toBe(true);
      }),
    );
  });

  it('is small when a long list loses its first item, gets a last one, and has one changed between them', () => {
    const lines = Array.from({ length: 10_000 }, (_, n) => `This is line ${n} of a long history.`);
    const before = Buffer.from(JSON.stringify(lines));
    const after = Buffer.from(JSON.stringify([...lines.slice(1).with(5_000, 'Edited.'), 'Hello!']));
    const change = changeBetween(before, after);
    expect(applyChange(before, change).equals(after)).toBe(true);
    expect(change.length).toBeLessThan(400);
  });

  it('cannot be taken for events of any version', () => {
    const events = Uint8Array.of(0x91, 1);
    const change = changeBetween(Buffer.alloc(0), Buffer.alloc(0));
    expect([change, events, withVersion(events, 2 ** 31 - 1)].map(isChange)).toEqual([true, false, false]);
  });
});
