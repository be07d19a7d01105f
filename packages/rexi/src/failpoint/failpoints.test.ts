import { systemClock } from '@muster/base';
import { describe, expect, it } from 'vitest';
import { chance as production, spoil as leave } from './off.ts';
import { chance, spoil } from './on.ts';

describe('A failpoint', () => {
  it('never fires with the production clock', () => {
    expect(chance(systemClock, 'small-frame', 1)).toBe(false);
  });

  it('fires when its clock decides so, in test builds only', () => {
    const asked: unknown[] = [];
    const clock = { ...systemClock, chance: (...what: unknown[]) => (asked.push(what), true) };
    expect(production(clock, 'early-ack', 0.25)).toBe(false);
    expect(asked).toEqual([]);
    expect(chance(clock, 'early-ack', 0.25)).toBe(true);
    expect(asked).toEqual([['early-ack', 0.25]]);
  });
});

it('Memory that will be used again is overwritten in test builds only', () => {
  const bytes = Uint8Array.of(1, 2);
  leave(bytes);
  expect([...bytes]).toEqual([1, 2]);
  spoil(bytes);
  expect([...bytes]).toEqual([0xdb, 0xdb]);
});
