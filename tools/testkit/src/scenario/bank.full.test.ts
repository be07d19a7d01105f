import { systemEntropy } from '@muster/base';
import { rounds, virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { SharedLogs } from '../machines/shared-logs.ts';
import { plantedBug } from '../planted/planted.ts';
import { simulate } from '../simulate.ts';
import { Random } from '../simulation/random.ts';

const run = (seed: number): ReturnType<typeof simulate> =>
  simulate({ seed, scenario: 'bank', duration: 30_000, failpoints: [] });

it.each([13, 17].slice(0, rounds(1)))(
  'A bank keeps its money and all acknowledged transfers, whatever faults occur (seed %i)',
  async (seed) => {
    const { violations, history } = await run(seed);
    expect(violations).toEqual([]);
    expect(history.events.filter(({ event }) => event === 'transferred').length).toBeGreaterThan(5);
    expect(history.events.filter(({ event }) => event === 'statement')).toHaveLength(5);
  },
);

// Each search starts at a seed that has shown the bug. `npm run sim -- --planted` has more.
it.each([
  ['call-before-the-log', 'moneyIsConserved', 17],
  ['unlisted-node-has-no-logs', 'acknowledgedTransfersStay', 13],
])('The audit of a bank detects the planted bug %s by %s', { timeout: 300_000 }, async (name, rule, from) => {
  const rules = new Set<string>();
  const undo = plantedBug(name).plant();
  try {
    for (let seed = from; seed < from + 60 && !rules.has(rule); seed += 1)
      for (const violation of (await run(seed)).violations) rules.add(violation.rule);
  } finally {
    undo();
  }
  expect([...rules]).toContain(rule);
});

it('A call to a log that never ends under virtual time does not keep the real process alive', async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const log = new SharedLogs(new Random(1)).open('w1', virtualClock(), systemEntropy).open('account/a');
  const before = timers();
  void log.end();
  await Promise.resolve();
  expect(timers()).toBe(before);
});
