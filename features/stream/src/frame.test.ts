import { describe, expect, it } from 'vitest';
import { decodeFrame, encodeFrame } from './frame.ts';
import { joined, split } from './server/parts.ts';

describe('A message that is cut off is rejected', () => {
  const event = { body: Buffer.of(1), isKey: false, metadata: undefined, id: 'order-17' };

  it.each([
    ['the name of its producer', []],
    ['the id of its event', [event]],
  ])('within %s', (_where, events) => {
    const frame = encodeFrame({ producer: 'producer', first: 1, isEnd: false, events });
    expect(() => decodeFrame(frame.subarray(0, -1))).toThrow('cut off or damaged');
  });

  it.each([4, 11])('after %i bytes of its head, and is not taken for one of a later build', (length) => {
    const frame = encodeFrame({ producer: 'producer', first: 1, isEnd: false, events: [] });
    expect(() => decodeFrame(frame.subarray(0, length))).toThrow('cut off or damaged');
  });

  it('at the end of an object with several', () => {
    expect(() => split(joined([Buffer.of(1), Buffer.of(2, 3)]).subarray(0, -1))).toThrow(RangeError);
  });
});
