import { lacksPostgres } from '@muster/rigs/postgres';
import { expect, it } from 'vitest';
import { brokenByCopies } from '../harness/copies-chaos.ts';

it.skipIf(lacksPostgres())(
  'Three copies run no actor in two places and keep each change once, through a restart, a kill and a cut from the database',
  { timeout: 300_000 },
  async () => {
    expect(await brokenByCopies({ actors: 50, faults: ['restart', 'kill', 'cut'], changes: 10 })).toEqual([]);
  },
);
