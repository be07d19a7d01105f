import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { differenceOf } from './run.ts';
import { searchOf } from '@muster/rigs/seeds';

const { timeout, run } = searchOf('engine', rounds(10, 3));

it(
  'Random programs get what the model of the guide gets, while checkpoints fail and change, and processes are killed',
  { timeout },
  async () => expect(await run(differenceOf)).toEqual([]),
);
