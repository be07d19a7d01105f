import { expect, it } from 'vitest';
import { fits, timeOf } from './checksum-time.ts';

it('takes about 1 of 10,000 damaged files for a copy with another time', () => {
  const passed = Array.from({ length: 100_000 }, (_, n) => fits(timeOf(`1000-${n}`), timeOf(`500-${n * 7_919}`)));
  expect(passed.filter(Boolean).length).toBeLessThan(25);
});
