import { describe, expect, it } from 'vitest';
import { nameOf, patternOf, planOf, type Scope } from './plan.ts';

const scopeOf = (ms: number, seed = 1): Scope => ({
  jobs: ['transfer'],
  queued: ['charge'],
  lengths: new Map(Object.entries({ transfer: ms, charge: ms })),
  span: ms,
  own: ['restart'],
  crash: 'kill-node',
  seed: String(seed),
});
const plan = (name: string, scope: Scope) => planOf(patternOf(name, scope.own), scope);

describe('The plan of a sweep', () => {
  it.each(['kill@transfer', 'kill-node@transfer', 'kill-node@charge', 'restart@transfer', 'restart@charge'])(
    'has %s in each second and each third of the job, with any seed',
    (name) => {
      for (const length of [210, 1_000, 4_500, 20_000])
        for (let seed = 0; seed < 10; seed += 1) {
          const moments = [...plan(name, scopeOf(length, seed)).flatMap(({ ms }) => ms ?? []), length];
          const gaps = moments.map((ms, at) => ms - (moments[at - 1] ?? 0));
          expect(Math.max(...gaps)).toBeLessThanOrEqual(Math.min(1_000, length / 3 + 1));
        }
    },
  );

  it('has the same moments for the same seed, and others for another', () => {
    expect(plan('mid-job', scopeOf(900, 1))).toEqual(plan('mid-job', scopeOf(900, 1)));
    expect(plan('mid-job', scopeOf(900, 1))).not.toEqual(plan('mid-job', scopeOf(900, 2)));
  });

  it('repeats each trial by its name alone, whatever is measured then', () => {
    for (const trial of planOf({}, { ...scopeOf(900), span: 5_000 }))
      expect(plan(nameOf(trial), scopeOf(700, 2))).toEqual([trial]);
  });
});
