import { describe, expect, it } from 'vitest';
import { seededEntropy } from '../testing/seeded-entropy.ts';
import { RedialBackoff } from './redial-backoff.ts';

describe('A node opens its next connection to a service', () => {
  it('at once when one was used, unless more than 8 were used within a second', () => {
    const backoff = new RedialBackoff(seededEntropy('pace'));
    const waits = Array.from({ length: 9 }, (_, i) => backoff.used(i * 10));
    expect(waits).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 920]);
    expect(backoff.used(1_200)).toBe(0);
  });

  it('later and later while the service cannot be reached', () => {
    const backoff = new RedialBackoff(seededEntropy('pace'));
    const waits = Array.from({ length: 200 }, () => backoff.failed(0));
    expect(waits[0]).toBeLessThanOrEqual(50);
    expect(waits[100]).toBeGreaterThanOrEqual(250);
    expect(waits[199]).toBeGreaterThanOrEqual(2_500);
  });

  it('soon after it has lost one that lasted, and later if the service closes each at once', () => {
    const backoff = new RedialBackoff(seededEntropy('pace'));
    for (let i = 0; i < 10; i += 1) {
      backoff.connected(i);
      backoff.lost(i);
    }
    expect(backoff.failed(20_000)).toBeGreaterThanOrEqual(250);
    backoff.connected(21_000);
    expect(backoff.lost(25_000)).toBeLessThanOrEqual(50);
  });

  it('at most 250 ms after a failure while sessions may wait for it', () => {
    const backoff = new RedialBackoff(seededEntropy('pace'));
    backoff.hurry(0);
    const waits = Array.from({ length: 50 }, () => backoff.failed(9_000));
    expect(Math.max(...waits)).toBe(250);
  });

  it('with several attempts at once for 10 s after a link has become silent or a connection was lost', () => {
    const backoff = new RedialBackoff(seededEntropy('pace'));
    expect(backoff.isUrgent(0)).toBe(false);
    backoff.hurry(0);
    expect([backoff.isUrgent(9_999), backoff.isUrgent(10_000)]).toEqual([true, false]);
    backoff.lost(20_000);
    expect(backoff.isUrgent(20_000)).toBe(true);
    backoff.connected(20_100);
    expect(backoff.isUrgent(20_100)).toBe(false);
  });
});
