import { rounds } from '@muster/rexi/testing';
import { searchOf } from '@muster/rigs/seeds';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { differenceOf } from './run.ts';

const { timeout, run } = searchOf('batch', rounds(20, 8));

const warnings = vi.spyOn(process, 'emitWarning');
beforeAll(() => void warnings.mockImplementation(() => warnings.mockClear()));
afterAll(() => warnings.mockRestore());

it(
  'Random programs get what the model of the guide gets, while catalogs are killed and lose answers',
  { timeout },
  async () => expect(await run(differenceOf)).toEqual([]),
);
