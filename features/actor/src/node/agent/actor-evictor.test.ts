import { expect, it } from 'vitest';
import { ActorEvictor } from './actor-evictor.ts';

it('Passing actors make room, the longest idle first, while busy and regular ones stay', () => {
  const evictor = new ActorEvictor();
  const ended: number[] = [];
  let atFirst: number | undefined;
  for (let n = 0; n < 12_000; n += 1) {
    evictor.enter(true);
    evictor.offer(`${n}`, n === 0 ? 'regular' : 'passing', () => void ended.push(n));
    if (n === 1) evictor.withdraw('1');
    // A thousand may stay at first, and a hundred in the end.
    if (n === 5_000) atFirst = ended.at(-1);
  }
  expect([ended[0], atFirst, ended.at(-1)]).toEqual([2, 4_000, 11_899]);
  expect([evictor.hasEnded('2'), evictor.hasEnded('10999')]).toEqual([false, true]);
});
