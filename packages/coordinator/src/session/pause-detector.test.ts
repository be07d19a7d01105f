import { constants } from '@muster/rexi';
import { Stoppable, virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { PauseDetector } from './pause-detector.ts';

describe('A process', () => {
  function started(): {
    world: ReturnType<typeof virtualClock>;
    process: Stoppable;
    sleep: (ms: number) => void;
    noticed: number[];
  } {
    const world = virtualClock();
    const process = new Stoppable(world);
    const noticed: number[] = [];
    let slept = 0;
    const clock = { ...process.clock, slept: () => slept };
    const pauseDetector = new PauseDetector({
      clock,
      constants: constants(),
      noticed: () => noticed.push(world.now()),
    });
    process.clock.after(2_500, () => pauseDetector.check());
    return { world, process, sleep: (ms) => (slept += ms), noticed };
  }

  it('that runs notices nothing', async () => {
    const { world, noticed } = started();
    await world.pass(60_000);
    expect(noticed).toEqual([]);
  });

  it('that was stopped for several heartbeats notices it once', async () => {
    const { world, process, noticed } = started();
    process.stop();
    await world.pass(10_000);
    process.continue();
    await world.pass(10_000);
    expect(noticed).toHaveLength(1);
  });

  it('whose machine slept notices it at the next request, although its clock stood still', async () => {
    const { world, sleep, noticed } = started();
    const began = world.now();
    await world.pass(2_200);
    sleep(60_000);
    await world.pass(10_000);
    expect(noticed).toEqual([began + 2_500]);
  });
});
