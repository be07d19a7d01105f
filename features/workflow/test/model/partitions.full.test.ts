import { systemClock } from '@muster/base';
import { rounds, virtualClock } from '@muster/rexi/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Ownership } from '../../src/run/ownership.ts';
import { brokenPromiseOf } from './partitions.ts';
import { searchOf } from '@muster/rigs/seeds';

const { timeout, run } = searchOf('engine', rounds(60, 3));

/** No spies, which would remember millions of calls. */
async function play(seed: number, plot: 'play' | 'endure' = 'play'): Promise<string | undefined> {
  const clock = virtualClock();
  const real = { ...systemClock };
  Object.assign(systemClock, { after: clock.after, now: clock.now });
  return brokenPromiseOf(seed, clock, plot).finally(() => Object.assign(systemClock, real));
}

it(
  'No two jobs of a run change something at once, and the run completes, while links are cut, processes hang and nodes crash',
  { timeout },
  async () => expect(await run((seed) => play(seed))).toEqual([]),
);

it('One execution with default options completes through outages and restarts', { timeout }, async () => {
  expect(await run((seed) => play(seed, 'endure'))).toEqual([]);
});

it('A process that lets its jobs go on when it is cut off is found out', { timeout }, async () => {
  const planted = vi.spyOn(Ownership.prototype, 'contact').mockResolvedValue(new AbortController().signal);
  onTestFinished(() => planted.mockRestore());
  let story: string | undefined;
  // About one seed in a hundred shows it, and the first is one of them unless the engine's messages have changed.
  for (let seed = 67; seed < 2_000 && story === undefined; seed += 1) story = await play(seed);
  expect(story).toMatch(/begins (while|after)/);
});
