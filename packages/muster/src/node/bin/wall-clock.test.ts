import { afterEach, expect, it, vi } from 'vitest';
import { now } from './wall-clock.ts';

afterEach(() => void vi.restoreAllMocks());

it("The time of log lines follows the machine's clock when that is set", () => {
  const real = Date.now();
  expect(Math.abs(now() - real)).toBeLessThan(1_000);
  const twoHours = 7_200_000;
  vi.spyOn(Date, 'now').mockImplementation(() => real + twoHours);
  expect(now()).toBe(real + twoHours);
  vi.spyOn(Date, 'now').mockImplementation(() => real);
  expect(now()).toBe(real);
});

it('The time of log lines has fractions of a millisecond', () => {
  const times = Array.from({ length: 100 }, () => now());
  expect(times.some((time) => time % 1 !== 0)).toBe(true);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
});
