import type { Clock } from '@muster/rexi';
import { expect, it } from 'vitest';
import { AnswerPolling } from './answer-polling.ts';

/** Turns of an event loop, each of 10 microseconds; `turn` says whether there was anything to look for. */
function setup() {
  let now = 0;
  let next: (() => void) | undefined;
  const clock: Clock = { now: () => now, soon: (run) => void (next = run), after: () => ({ cancel: () => {} }) };
  const turn = (): boolean => {
    const run = next;
    next = undefined;
    now += 0.01;
    run?.();
    return run !== undefined;
  };
  const polling = new AnswerPolling(clock);
  const looked = (): number => {
    let turns = 0;
    while (turn()) turns += 1;
    return turns;
  };
  return { polling, turn, looked };
}

it('polls for an answer for 0.2 ms, and stops when it arrives', () => {
  const { polling, turn, looked } = setup();
  polling.asked();
  for (let i = 0; i < 5; i += 1) expect(turn()).toBe(true);
  polling.answered();
  expect(looked()).toBe(1);
  polling.asked();
  expect(looked()).toBeLessThan(23);
});

it('sleeps during more and more requests if polling does not help, and polls again when it does', () => {
  const { polling, turn, looked } = setup();
  const watched = Array.from({ length: 20 }, () => {
    polling.asked();
    const isWatched = looked() > 0;
    polling.answered(); // Once nobody keeps the other side from its processor.
    return isWatched;
  });
  expect(watched.flatMap((is, at) => (is ? [at] : []))).toEqual([0, 2, 6, 14]);
  for (let i = 0; i < 15; i += 1) polling.asked();
  expect(turn()).toBe(true);
  polling.answered();
  looked();
  polling.asked();
  expect(looked()).toBeGreaterThan(0);
});
