import { expect, it } from 'vitest';
import { isBusy } from './foreign-load.ts';

it('A machine is busy with others when on average one of them wants more than a quarter of its processors', () => {
  expect(isBusy(0, 10, 2)).toBe(false);
  expect(isBusy(5, 10, 2)).toBe(false);
  expect(isBusy(6, 10, 2)).toBe(true);
});
