import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { simulate } from '../../features/pipeline/test/simulation.ts';

const seeds = rounds(200);

it(`A pipeline keeps every promise over ${seeds} seeds in which its parts are killed`, async () => {
  for (let seed = 1; seed <= seeds; seed += 1) expect([seed, await simulate(seed)]).toEqual([seed, []]);
});
