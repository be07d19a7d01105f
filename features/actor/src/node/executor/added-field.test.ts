import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { withVersion } from '../agent/journal/state-version.ts';
import { addedNaN } from './added-field.ts';

const codec = new ValueCodec();
const found = (before: unknown, after: unknown): string | undefined =>
  addedNaN(codec, codec.pack(before), withVersion(codec.pack(after), 2));

describe('NaN in a state', () => {
  it.each([
    ['state.points', { balance: 1 }, { balance: 2, points: NaN }],
    ['state.points', { points: undefined }, { points: Math.sqrt(-1) }],
    ['state.lines.0.tax', { lines: [{}] }, { lines: [{ tax: NaN }] }],
    ['state.users.ada.points', { users: new Map([['ada', {}]]) }, { users: new Map([['ada', { points: NaN }]]) }],
  ])('is found in the added field %s', (path, before, after) => {
    expect(found(before, after)).toBe(path);
  });

  it.each([
    ['a field that was there', { mean: 0, last: null }, { mean: NaN, last: NaN }],
    ['a new element of a list', { readings: [1] }, { readings: [1, NaN] }],
    ['a new record', { users: {} }, { users: { ada: { mean: NaN } } }],
  ])('is left alone in %s', (_where, before, after) => {
    expect(found(before, after)).toBeUndefined();
  });

  it('is left alone in the first state of an actor', () => {
    expect(addedNaN(codec, new Uint8Array(0), codec.pack({ mean: NaN }))).toBeUndefined();
  });
});
