import { rounds } from '@muster/rexi/testing';
import { searchOf } from '@muster/rigs/seeds';
import { expect, it } from 'vitest';
import { shownBy, type Bug } from './planted.ts';
import { simulate } from './run.ts';

const { programs, timeout, run } = searchOf('queue', rounds(30, 10));

it(
  'A queue keeps its promises while its activations, its runners, its log and the network fail',
  { timeout },
  async () => {
    const sum = { jobs: 0, attempts: 0, faults: 0 };
    const failed = await run(async (seed) => {
      const { broken, story, ...counts } = await simulate(seed);
      for (const name of ['jobs', 'attempts', 'faults'] as const) sum[name] += counts[name];
      return broken === undefined ? undefined : story.slice(programs === 1 ? 0 : -10).join('\n');
    });
    console.log(`${sum.jobs} jobs, ${sum.attempts} attempts, ${sum.faults} faults`);
    expect(failed).toEqual([]);
  },
);

it('A seed tells the same story each time', async () => {
  expect(await simulate(3)).toEqual(await simulate(3));
});

/** A change to the queue may change what a seed does, so the next ones are tried too. */
async function seedThatShows(bug: Bug): Promise<number | undefined> {
  for (let seed = shownBy[bug]; seed < shownBy[bug] + 2_000; seed += 1) {
    if ((await simulate(seed, bug)).broken === undefined) continue;
    if (seed !== shownBy[bug]) console.log(`Write into planted.ts: '${bug}': ${seed}`);
    return seed;
  }
  return undefined;
}

it.for(Object.keys(shownBy) as Bug[])('The simulation notices if %s', { timeout: 600_000 }, async (bug) => {
  expect(await seedThatShows(bug)).toBeDefined();
});
