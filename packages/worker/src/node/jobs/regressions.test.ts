import { expect, it } from 'vitest';
import { Regressions } from './regressions.ts';

type Runs = readonly [succeeded: number, failed: number];

it.each<[string, Runs, Runs, boolean]>([
  ['never failed, and fails at its only run', [100, 0], [0, 1], true],
  ['fails three times as often', [900, 100], [70, 30], true],
  ['fails as often as before, but for chance', [800, 200], [6, 4], false],
  ['fails once in a hundred runs', [100, 0], [99, 1], false],
  ['fails once among its first few runs', [99, 1], [3, 1], false],
  ['has always failed', [0, 10], [0, 10], false],
])('judges a job that %s, whatever other jobs do', (_what, before, since, isFound) => {
  const regressions = new Regressions();
  regressions.count('job', ...before);
  expect(regressions.found).toEqual([]);
  regressions.reloaded(false);
  regressions.count('frequent', 100_000, 0);
  regressions.count('job', ...since);
  expect(regressions.found?.map(({ job }) => job)).toEqual(isFound ? ['job'] : []);
});
