import type { Kill } from '@muster/rexi';
import { maxListed, maxTombstones } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { Kills } from './kills.ts';

const numbers = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);
const most = maxTombstones - maxListed;

function bench(): { kills: Kills; said: Kill[]; counters(): number[]; done: string[] } {
  const said: Kill[] = [];
  const kills = new Kills(4, (kill) => said.push(kill));
  return { kills, said, counters: () => said.flatMap((kill) => kill.counters), done: [] };
}

describe('kills', () => {
  it('A kill overtakes a cast that has not left, as long as the node can keep a tombstone for it', () => {
    const { kills, said, counters } = bench();
    void kills.kill(numbers(1, most + 10), 250, false);
    expect(counters()).toEqual(numbers(1, most));
    expect(Math.max(...said.map((kill) => kill.counters.length))).toBe(maxListed);
  });

  it('Further kills follow their casts, and are sent early again when casts have left', () => {
    const { kills, said } = bench();
    void kills.kill(numbers(1, most + 3), 250, false);
    void kills.kill([most + 2], 0, false);
    said.length = 0;
    kills.sending(numbers(1, 2));
    expect(said).toEqual([]);
    void kills.kill([most + 4], 250, false);
    expect(said.map((kill) => kill.counters)).toEqual([[most + 4]]);
    kills.sending(numbers(3, most + 1));
    kills.sending([most + 2, most + 3]);
    expect(said.slice(1)).toEqual([
      { type: 'kill', confirm: 0, grace: 250, counters: [most + 1] },
      { type: 'kill', confirm: 0, grace: 0, counters: [most + 2, most + 3] },
    ]);
  });

  it('A kill is sent at once if its cast has left', () => {
    const { kills, counters } = bench();
    kills.sending(numbers(1, most + 10));
    void kills.kill(numbers(1, most + 10), 250, false);
    expect(counters()).toHaveLength(most + 10);
  });

  it('A kill that follows its cast is confirmed as well', async () => {
    const { kills, said, done } = bench();
    void kills.kill(numbers(1, most), 0, false);
    void kills.kill([most + 1], 0, true).then(() => done.push('gone'));
    kills.sending(numbers(1, most + 1));
    await Promise.resolve();
    expect([said.at(-1)?.counters, done]).toEqual([[most + 1], []]);
    kills.confirmed(said.at(-1)?.confirm ?? 0);
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toEqual(['gone']);
  });

  it('Kills with confirmation wait for their turn if the node has too many open ones', () => {
    const { kills, said } = bench();
    for (const counter of numbers(1, 6)) void kills.kill([counter], 0, true);
    expect(said.map((kill) => kill.counters)).toEqual([[1], [2], [3], [4]]);
    kills.confirmed(said[1]?.confirm ?? 0);
    expect(said.at(-1)?.counters).toEqual([5]);
  });

  it('All kills resolve when the session ends, sent or not', async () => {
    const { kills, done } = bench();
    void kills.kill(numbers(1, most), 0, false);
    for (const counter of numbers(most + 1, most + 6))
      void kills.kill([counter], 0, true).then(() => done.push('gone'));
    void kills.kill([1], 0, true).then(() => done.push('gone'));
    kills.over();
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toHaveLength(7);
  });
});
