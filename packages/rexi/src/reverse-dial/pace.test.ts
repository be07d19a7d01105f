import { describe, expect, it } from 'vitest';
import { seededEntropy } from '../testing/seeded-entropy.ts';
import { Pace } from './pace.ts';

describe('A node opens its next connection to a service', () => {
  it('at once when one was used, unless more than 8 were used within a second', () => {
    const pace = new Pace(seededEntropy('pace'));
    const waits = Array.from({ length: 9 }, (_, i) => pace.used(i * 10));
    expect(waits).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 920]);
    expect(pace.used(1_200)).toBe(0);
  });

  it('later and later while the service cannot be reached', () => {
    const pace = new Pace(seededEntropy('pace'));
    const waits = Array.from({ length: 200 }, () => pace.failed(0));
    expect(waits[0]).toBeLessThanOrEqual(50);
    expect(waits[100]).toBeGreaterThanOrEqual(250);
    expect(waits[199]).toBeGreaterThanOrEqual(2_500);
  });

  it('soon after it has lost one that lasted, and later if the service closes each at once', () => {
    const pace = new Pace(seededEntropy('pace'));
    for (let i = 0; i < 10; i += 1) {
      pace.connected(i);
      pace.lost(i);
    }
    expect(pace.failed(20_000)).toBeGreaterThanOrEqual(250);
    pace.connected(21_000);
    expect(pace.lost(25_000)).toBeLessThanOrEqual(50);
  });

  it('at most 250 ms after a failure while sessions may wait for it', () => {
    const pace = new Pace(seededEntropy('pace'));
    pace.hurry(0);
    const waits = Array.from({ length: 50 }, () => pace.failed(9_000));
    expect(Math.max(...waits)).toBe(250);
  });

  it('with several attempts at once for 10 s after a link has become silent or a connection was lost', () => {
    const pace = new Pace(seededEntropy('pace'));
    expect(pace.isUrgent(0)).toBe(false);
    pace.hurry(0);
    expect([pace.isUrgent(9_999), pace.isUrgent(10_000)]).toEqual([true, false]);
    pace.lost(20_000);
    expect(pace.isUrgent(20_000)).toBe(true);
    pace.connected(20_100);
    expect(pace.isUrgent(20_100)).toBe(false);
  });
});
