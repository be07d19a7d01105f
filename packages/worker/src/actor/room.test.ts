import { expect, it } from 'vitest';
import { Room } from './room.ts';

it('Passing actors make room, the longest idle first, while busy and regular ones stay', () => {
  const room = new Room();
  const ended: number[] = [];
  for (let n = 0; n < 12_000; n += 1) {
    room.enter(true);
    room.offer(`${n}`, n === 0 ? 'regular' : 'passing', () => void ended.push(n));
    if (n === 1) room.withdraw('1');
  }
  expect([ended[0], ended.at(-1)]).toEqual([2, 10_999]);
  expect([room.hasEnded('2'), room.hasEnded('10999')]).toEqual([false, true]);
});
