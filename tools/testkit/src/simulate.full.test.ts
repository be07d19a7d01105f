import { rounds } from '@muster/rexi/testing';
import type { Failpoint } from '@muster/rexi';
import { describe, expect, it, vi } from 'vitest';
import { failpointNames, Failpoints } from './faults/failpoints.ts';
import { faultKinds } from './faults/fault.ts';
import { planFaults } from './faults/plan.ts';
import type { HistoryEvent } from './history/history.ts';
import { plantedBug, plantedBugs } from './planted/planted.ts';
import { shownBy } from './planted/shown-by.ts';
import { runSeed } from './seeds/run-seed.ts';
import { runSeeds } from './seeds/run-seeds.ts';
import { shrink } from './seeds/shrink.ts';
import { Tally } from './seeds/tally.ts';
import { simulate } from './simulate.ts';
import { Random } from './simulation/random.ts';

const named = (events: readonly HistoryEvent[], name: string): HistoryEvent[] =>
  events.filter(({ event }) => event === name);

describe('A simulation', () => {
  it('refuses an unknown scenario, and names those that it has', async () => {
    await expect(simulate({ seed: 1, scenario: 'stream' as never })).rejects.toThrow(/one of .*streams.*got "stream"/);
  });

  it('depends only on its seed', async () => {
    const duration = rounds(12_000);
    const one = await simulate({ seed: 5, duration });
    const again = await simulate({ seed: 5, duration });
    const other = await simulate({ seed: 6, duration });
    expect(again.history.hash()).toBe(one.history.hash());
    expect(again.events).toBe(one.events);
    expect(other.history.hash()).not.toBe(one.history.hash());
  });

  it('answers every request as expected if there are no faults', async () => {
    const { history, violations } = await simulate({ seed: 1, scenario: 'mixed', faults: [] });
    expect(violations).toEqual([]);
    const asked = new Map(named(history.events, 'asked').map((event) => [event['request'], event]));
    const answered = named(history.events, 'answered');
    expect(answered.length).toBeGreaterThan(50);
    expect(answered.length).toBe(asked.size);
  });

  it('plays the given schedule, and counts the faults that had an effect', async () => {
    const { fired, history } = await simulate({
      seed: 3,
      duration: 10_000,
      faults: [
        { at: 2_000, kind: 'kill-agent', node: 'w1', down: 500 },
        { at: 2_100, kind: 'kill-agent', node: 'w1', down: 500 },
      ],
    });
    expect([...fired]).toEqual([['kill-agent', 1]]);
    expect(named(history.events, 'node-up').filter(({ on }) => on === 'w1')).toHaveLength(2);
  });

  it('in liveness mode, sends fifty requests to a core while the rest is broken', async () => {
    const { history, violations } = await simulate({ seed: 2, mode: 'liveness', duration: 10_000 });
    expect(violations).toEqual([]);
    expect(named(history.events, 'canary').map(({ how }) => how)).toEqual(Array.from({ length: 50 }, () => 'complete'));
  });

  it('checks that objects arrive complete, end with their owners, and are refused', async () => {
    const { history, violations } = await simulate({ seed: 1, scenario: 'objects' });
    expect(violations).toEqual([]);
    const told = named(history.events, 'object-told');
    expect(told.some(({ whole }) => whole !== undefined)).toBe(true);
    expect(new Set(told.map(({ there }) => there))).toContain(false);
    expect(new Set(told.map(({ refused }) => refused))).toContain('evicted');
  });

  it('writes its history as one JSON object per line', async () => {
    const { history } = await simulate({ seed: 4, duration: 2_000 });
    const lines = history.toJsonl().trimEnd().split('\n');
    expect(lines.map((line) => (JSON.parse(line) as HistoryEvent).seq)).toEqual(lines.map((_, i) => i));
  });
});

describe('Failpoints of the code', () => {
  it('fire only if they are enabled', async () => {
    const { failpoints, violations } = await simulate({ seed: 5, duration: 10_000, failpoints: ['small-frame'] });
    expect([...failpoints.keys()]).toEqual(['small-frame']);
    expect(violations).toEqual([]);
    // One seed may enable no others anyway.
    for (let seed = 0; seed < 10; seed += 1) {
      const points = new Failpoints(new Random(seed), ['small-frame']);
      expect(failpointNames.filter((name) => points.chance(name, 1))).toEqual(['small-frame']);
    }
  });

  it('are enabled in a quarter of the runs, and each in at least one', () => {
    const on = Array.from({ length: 40 }, (_, seed) => {
      const points = new Failpoints(new Random(seed));
      for (const name of failpointNames) points.chance(name, 1);
      return [...points.fired.keys()];
    });
    expect(on.flat().length / (40 * failpointNames.length)).toBeCloseTo(1 / 4, 1);
    expect(new Set(on.flat())).toEqual(new Set(failpointNames));
  });
});

describe('A schedule of faults', () => {
  const plan = (seed: number): ReturnType<typeof planFaults> =>
    planFaults({ random: new Random(seed), nodes: ['w1', 'w2'], duration: 60_000 });

  it('depends only on its seed, and is in order', () => {
    expect(plan(1)).toEqual(plan(1));
    const times = plan(1).map(({ at }) => at);
    expect(times).toEqual([...times].sort((a, b) => a - b));
  });

  it('contains every kind at some point', () => {
    const kinds = new Set(
      Array.from({ length: 60 }, (_, seed) => plan(seed)).flatMap((faults) => faults.map(({ kind }) => kind)),
    );
    expect([...kinds].sort()).toEqual([...faultKinds].sort());
  });
});

describe('Planted bugs', () => {
  it('have unique names', () => {
    expect(new Set(plantedBugs.map(({ name }) => name)).size).toBe(plantedBugs.length);
    expect(() => plantedBug('no-such-bug')).toThrow('Unknown planted bug');
  });

  it('are the only ones with known seeds', () => {
    expect(plantedBugs.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys(shownBy)));
  });

  it('are all removed again', () => {
    // Most bugs do not show in a short run, so this also compares the methods that they have replaced.
    for (const { name, plant } of plantedBugs) {
      const look = vi.spyOn(Object, 'getOwnPropertyDescriptor');
      const undo = plant();
      const replaced = look.mock.calls.map(([owner, key], i) => ({
        owner,
        key,
        was: look.mock.results[i]?.value as unknown,
      }));
      look.mockRestore();
      undo();
      for (const { owner, key, was } of replaced)
        expect(Object.getOwnPropertyDescriptor(owner, key), name).toEqual(was);
    }
    return expect(runSeed({ seed: 1, mode: 'safety', duration: 5_000 })).resolves.toMatchObject({ violations: [] });
  });

  const caught = [
    ['no-counter', 'startsOnce', 1],
    ['killed-refs-are-kept', 'oneEnd', 1],
    ['ack-before-delivery', 'ackedWasDelivered', 1],
    ['kill-not-sent', 'killedEnds', 1],
    ['cancel-kills-neighbours', 'cancelHarmsNoOtherJob', 1],
    // These are rarer, so the search starts just before a seed that shows them.
    ['no-lease', 'noOrphans', 19],
    ['no-vouching', 'noNeedlessEnd', 57],
    ['unasked-heartbeats-to-guardians', 'containersEndSoon', 169],
    ['vouching-for-lost-session', 'downEnds', 18],
    ['object-released-with-its-job', 'objectsStay', 36],
    ['range-counts-twice', 'hashesAnsweredOnce', 12],
  ] as const;

  it.each(caught.slice(0, rounds(3, 1)))('are caught, such as %s by %s', async (planted, rule, from) => {
    const rules = new Set<string>();
    for (let seed = from; seed < from + 60 && !rules.has(rule); seed += 1) {
      const { violations } = await runSeed({ seed, mode: 'safety', duration: 60_000, planted });
      for (const violation of violations) rules.add(violation.rule);
    }
    expect([...rules]).toContain(rule);
  });

  it.each(['acks-in-quarters-only', 'delayed-ack-never-leaves'])(
    'are caught, such as %s in streams with rows of many sizes',
    async (bug) => {
      const rules = new Set<string>();
      for (let seed = 16; seed < 44 && !rules.has('awaitedRowsArrive'); seed += 1) {
        const { violations } = await runSeed({ seed, mode: 'safety', duration: 60_000, planted: bug });
        for (const violation of violations) rules.add(violation.rule);
      }
      expect([...rules]).toContain('awaitedRowsArrive');
    },
  );
});

describe('A run over many seeds', () => {
  it('adds up the results, and lists faults without an effect', async () => {
    const tally = new Tally();
    const orders = [1, 2].map((seed) => ({
      seed,
      mode: 'safety' as const,
      duration: 20_000,
      kinds: ['reset' as const],
      twice: seed === 1,
    }));
    for await (const report of runSeeds(orders, 0)) tally.add(report);
    expect([tally.seeds, tally.twice, tally.failed]).toEqual([2, 1, 0]);
    expect(tally.notRun.filter((name) => !failpointNames.includes(name as Failpoint))).toEqual(
      faultKinds.filter((kind) => kind !== 'reset'),
    );
    expect(tally.table(1_000)).toMatch(/fault partition +not run/);
    expect(tally.table(1_000)).toMatch(/failpoint \S+ +(not run|\d)/);
  });

  it('counts seeds by violated rule', () => {
    const tally = new Tally();
    const violation = { rule: 'noOrphans', at: 1, what: '' };
    const report = { mode: 'safety' as const, events: 1, simulated: 1, fired: {}, failpoints: {} };
    for (const seed of [1, 2]) tally.add({ seed, ...report, violations: [violation, violation] });
    expect(tally.failures.get('noOrphans')).toMatchObject({ seeds: 2, report: { seed: 1 } });
  });

  it('reduces the schedule of a failed run to the faults that are required', async () => {
    const order = { seed: 1, mode: 'safety' as const, duration: 20_000, kinds: ['reset' as const] };
    const none = { ...order, planted: 'window-off-by-one-row' };
    expect((await shrink(none, 'windowGranted')).kept).toEqual([]);
  });

  it('keeps the faults without which the run would pass', async () => {
    const kinds = ['lose-coordinator' as const, 'slow' as const];
    const order = { mode: 'safety' as const, duration: 20_000, kinds, planted: 'no-lease' };
    let seed = 9; // The first seed to try: it has faults of both kinds, and few events.
    while ((await runSeed({ seed, ...order })).violations.every(({ rule }) => rule !== 'noOrphans')) seed += 1;
    const { faults } = await shrink({ seed, ...order }, 'noOrphans');
    expect(faults.map(({ kind }) => kind)).toContain('lose-coordinator');
    expect(faults.map(({ kind }) => kind)).not.toContain('slow');
  });
});
