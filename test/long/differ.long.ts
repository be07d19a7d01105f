import { rounds } from '@muster/rexi/testing';
import { Differ, toldFailedSeed } from '@muster/testkit';
import { expect, it } from 'vitest';

/** The same programs each time, so that a failure comes from a change. `npm run differ` draws others. */
const [from, count] = [1_000, rounds(400)];

it(`${count} programs come to the same on a cluster as in plain JavaScript`, async () => {
  await using differ = new Differ();
  const failures: string[] = [];
  for (let seed = from; seed < from + count; seed += 1) {
    const failure = await differ.trySeed(seed);
    if (failure !== undefined) failures.push(toldFailedSeed(failure));
  }
  expect(failures.join('\n\n')).toBe('');
});
