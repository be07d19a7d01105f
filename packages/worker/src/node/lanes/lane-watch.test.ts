import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { Executor } from '../../contract/executor.ts';
import { LaneWatch } from './lane-watch.ts';

interface Bench {
  readonly watch: LaneWatch;
  readonly clock: ReturnType<typeof virtualClock>;
  readonly told: string[];
  /** This number of executors dies with jobs of the lane, 100 ms apart. */
  die(lane: string, times: number): Promise<void>;
}

async function bench(...lanes: string[]): Promise<Bench> {
  const clock = virtualClock(1_000);
  const told: string[] = [];
  const watch = new LaneWatch({
    clock,
    entropy: seededEntropy('lanes'),
    tookDown: (lane) => void told.push(`${lane} down`),
    cameUp: (lane) => void told.push(`${lane} up`),
  });
  await watch.start();
  await watch.add(lanes);
  return {
    watch,
    clock,
    told,
    async die(lane, times) {
      for (let i = 0; i < times; i += 1) {
        watch.died(lane, {} as Executor, 'it was ended by SIGSEGV');
        await clock.pass(100);
      }
    },
  };
}

describe('a lane', () => {
  it('goes down if its executors die in a loop, gives the reason, and does not affect other lanes', async () => {
    const { watch, die, told } = await bench('default', 'images');
    await die('images', 10);
    expect(watch.trouble('images')).toBeUndefined();
    await die('images', 1);
    expect(watch.trouble('images')).toBe(
      'The lane "images" is down: 11 executors died while running its jobs within 60 s; the last cause: it was ended by SIGSEGV.',
    );
    expect([watch.trouble('default'), watch.isAllDown, told]).toEqual([undefined, false, ['images down']]);
  });

  it('is tried again after a delay, which grows with each failure', async () => {
    const { watch, die, clock, told } = await bench('images');
    const downFor: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      await die('images', 11);
      const since = clock.now();
      while (watch.trouble('images') !== undefined) await clock.pass(50);
      downFor.push(clock.now() - since);
    }
    expect(told).toEqual(Array.from({ length: 4 }, () => ['images down', 'images up']).flat());
    for (const [i, ms] of downFor.entries()) expect(ms).toBeGreaterThan((downFor[i - 1] ?? 400) * 1.4);
  });

  it('survives deaths that are far apart, and counts an executor once, however many jobs it had', async () => {
    const { watch, die, clock } = await bench('default');
    for (let i = 0; i < 30; i += 1) {
      await die('default', 1);
      await clock.pass(6_000);
    }
    const one = {} as Executor;
    for (let i = 0; i < 64; i += 1) watch.died('default', one, 'it exited with code 1');
    expect(watch.trouble('default')).toBeUndefined();
  });

  it('reports if all lanes are down', async () => {
    const { watch } = await bench('default', 'images');
    for (let i = 0; i < 11; i += 1)
      for (const lane of ['default', 'images']) watch.died(lane, {} as Executor, 'it exited with code 1');
    expect(watch.isAllDown).toBe(true);
  });
});
