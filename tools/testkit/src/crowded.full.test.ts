import { describe, expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import type { SimulationResult } from './simulate.ts';
import { simulate } from './simulate.ts';

const run = (): Promise<SimulationResult> =>
  simulate({ seed: 1, scenario: 'crowded', faults: [], rival: false, duration: 15_000 });

describe('A node with more actors than executors', () => {
  it('runs them all, and jobs beside them', async () => {
    const { violations, history } = await run();
    expect(violations).toEqual([]);
    const begun = history.events.filter(({ event, on }) => event === 'actor-begun' && on === 'w1');
    expect(new Set(begun.map(({ ref }) => ref)).size).toBeGreaterThan(24);
  });

  it.each([
    ['idle-actors-keep-executors', 'idleActorsMakeRoom'],
    ['callbacks-lose-their-context', 'callbacksKeepTheirContext'],
  ])('shows %s by %s', async (bug, rule) => {
    const unplant = plantedBug(bug).plant();
    const { violations } = await run();
    unplant();
    expect(violations.map((violation) => violation.rule)).toContain(rule);
  });
});

describe('A burst of more exclusive streams than slots, on fewer executors than slots', () => {
  const burst = (seed: number): Promise<SimulationResult> =>
    simulate({ seed, scenario: 'bursts', faults: [], rival: false, duration: 50_000 });

  it.each([1, 2])('is answered completely (seed %i)', async (seed) => {
    const { violations, history } = await burst(seed);
    expect(violations).toEqual([]);
    const answers = history.events.filter(({ event }) => event === 'answered');
    expect(answers.filter(({ how }) => how === 'complete').length).toBeGreaterThanOrEqual(80);
  });

  it('deadlocks if jobs keep their slots while they wait for executors', async () => {
    const unplant = plantedBug('slots-wait-for-executors').plant();
    const { violations } = await burst(1);
    unplant();
    expect(violations.map((violation) => violation.rule)).toContain('answeredInTime');
  });
});
