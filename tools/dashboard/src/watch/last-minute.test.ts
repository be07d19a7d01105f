import { describe, expect, it } from 'vitest';
import { LastMinute } from './last-minute.ts';

/** The count after a counter was read every `step` seconds, until `end`. */
function after(end: number, counter: (second: number) => number, step = 1): number {
  const minute = new LastMinute();
  for (let second = 0; second <= end; second += step) minute.add(1_000 * second, counter(second), 'first');
  return minute.count;
}

describe('The count of the last minute', () => {
  it('is what has happened, also before a whole minute is known', () => {
    expect([5, 20, 59].map((end) => after(end, (second) => (second < 5 ? 7 : 10)))).toEqual([3, 3, 3]);
  });

  it.each([1, 5, 10])('has all of a burst for a minute, and then none, if nodes are asked every %i s', (step) => {
    const burst = (second: number): number => (second < 600 ? 0 : 100);
    expect([600, 650, 670].map((end) => after(end, burst, step))).toEqual([100, 100, 0]);
  });

  it.each([1, 7, 300])('is that of 60 s for steady work, if nodes are asked every %i s', (step) => {
    expect(after(601, (second) => 10 * second, step)).toBe(600);
  });

  it.each([0, 5, 130, 200])('goes on after a restart of the node, which then has counted %i', (since) => {
    const minute = new LastMinute();
    minute.add(0, 0, 'first');
    minute.add(5_000, 130, 'first');
    minute.add(10_000, since, 'second');
    minute.add(15_000, since + 1, 'second');
    expect(minute.count).toBe(131 + since);
  });
});
