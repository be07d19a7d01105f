import { JobError } from '@muster/base';
import { expect, it } from 'vitest';
import { later } from './later.ts';
import { outcomeOfError } from './runner/outcomes.ts';

it('A job that asks for a time that has passed runs again at once, without losing an attempt', () => {
  expect(outcomeOfError(new JobError('', { cause: later(-1) }))).toEqual({ is: 'later', ms: 0 });
});

it.each([Number.NaN, Infinity, '1'])('later refuses %s', (ms) => {
  expect(() => later(ms as number)).toThrow('takes milliseconds');
});
