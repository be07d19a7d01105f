import { expect, it } from 'vitest';
import { RecentCount } from './recent-count.ts';

it('An event counts for a minute, and not again when its slot is reused', () => {
  const recent = new RecentCount();
  recent.add(5_100, 2);
  recent.add(5_900, 1);
  recent.add(30_000, 10);
  expect([30_000, 64_999, 65_000].map((now) => recent.at(now))).toEqual([13, 13, 10]);
  recent.add(65_500, 100);
  expect([65_500, 90_000, 600_000].map((now) => recent.at(now))).toEqual([110, 100, 0]);
});
