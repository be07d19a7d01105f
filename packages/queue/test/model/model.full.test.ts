import { randomInt } from 'node:crypto';
import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { shownBy, type Bug } from './planted.ts';
import { simulate } from './run.ts';

/** The options of `npm run queues`. */
const given = JSON.parse(process.env['MUSTER_QUEUES'] ?? '{}') as Record<string, string | undefined>;
const minutes = Number(given['minutes'] ?? 0);
const first = Number(given['seed'] ?? (minutes > 0 ? randomInt(2 ** 30) : 1));
const programs = Number(given['programs'] ?? (given['seed'] === undefined ? rounds(30, 10) : 1));

it(
  'A queue keeps its promises while its lives, its runners, its log and the network fail',
  { timeout: minutes * 60_000 + rounds(600_000) },
  async () => {
    const end = performance.now() + minutes * 60_000;
    const failed: number[] = [];
    const sum = { jobs: 0, attempts: 0, faults: 0 };
    let seed = first;
    for (; failed.length < 5 && (minutes > 0 ? performance.now() < end : seed < first + programs); seed += 1) {
      const { broken, story, ...counts } = await simulate(seed);
      for (const name of ['jobs', 'attempts', 'faults'] as const) sum[name] += counts[name];
      if (broken === undefined) continue;
      console.log(`${story.slice(programs === 1 ? 0 : -10).join('\n')}\nRepeat: npm run queues -- --seed ${seed}`);
      failed.push(seed);
    }
    const seen = `${sum.jobs} jobs, ${sum.attempts} attempts, ${sum.faults} faults`;
    console.log(`${seed - first} programs, seeds ${first} to ${seed - 1}, ${seen}, ${failed.length} failed`);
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
