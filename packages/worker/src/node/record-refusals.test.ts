import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { Refusals } from './record.ts';

it('A node logs why it refuses a link, once a minute for each host and reason', () => {
  const lines: unknown[] = [];
  const clock = virtualClock();
  const write = (level: string, message: string, facts: unknown): void => void lines.push([level, message, facts]);
  const refusals = new Refusals(clock, { level: 'info', has: () => true, write });
  const from = '10.0.0.1';
  const proof = { reason: 'proof', text: 'The proof does not fit.', from };
  for (let second = 0; second < 60; second += 1) {
    refusals.add(proof);
    refusals.add({ reason: 'origin', text: `The Origin "${second}" is not let in.`, from });
    clock.advance(1_000);
  }
  expect(lines).toEqual([
    ['warn', 'a link is refused', { why: 'The proof does not fit.', from }],
    ['warn', 'a link is refused', { why: 'The Origin "0" is not let in.', from }],
  ]);
  refusals.add(proof);
  expect(lines).toHaveLength(3);
});
