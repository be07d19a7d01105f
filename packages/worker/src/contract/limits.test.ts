import { expect, it } from 'vitest';
import { isSampled, limitsProcess, ofProcesses, sampled } from './limits.ts';

it('The quick checks for limits of processes know the same limits as their lists', () => {
  const names = [...ofProcesses, 'wall', 'rows', 'bytes', 'lines'];
  expect(names.filter((name) => isSampled({ [name]: 1 }))).toEqual(sampled);
  expect(names.filter((name) => limitsProcess({ [name]: 1 }))).toEqual(ofProcesses);
});
