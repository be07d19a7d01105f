import { describe, expect, it } from 'vitest';
import type { Clock } from '@muster/rexi';
import { TickScheduler } from './tick-scheduler.ts';

/** A turn whose steps take as long as they are told. */
function turnOnVirtualTime() {
  let now = 0;
  let end = (): void => undefined;
  const tick = new TickScheduler({ now: () => now, soon: (run: () => void) => void (end = run) } as Clock);
  return {
    /** Begins a turn with so many steps that take no time. Returns how many steps of 3 ms follow until it is over. */
    slowStepsAfter(quick: number): number {
      for (let step = 0; step < quick; step++) expect(tick.isOverAfterStep()).toBe(false);
      let slow = 0;
      do {
        now += 3;
        slow += 1;
      } while (!tick.isOverAfterStep());
      end();
      return slow;
    },
  };
}

describe('A tick', () => {
  it('is over after the first slow step, also if the tick before had many quick ones', () => {
    const { slowStepsAfter } = turnOnVirtualTime();
    slowStepsAfter(1_000);
    expect([1, 2, 3, 4, 31].map(slowStepsAfter)).toEqual([1, 1, 1, 1, 1]);
  });

  it('is over at most three steps late when slow steps follow many quick ones', () => {
    const { slowStepsAfter } = turnOnVirtualTime();
    const counts = Array.from({ length: 200 }, (_, more) => slowStepsAfter(32 + more));
    expect(Math.max(...counts)).toBe(4);
  });
});
