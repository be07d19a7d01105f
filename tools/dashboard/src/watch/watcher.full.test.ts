import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { Weather } from '../../test/simulated-nodes.ts';
import { SimulatedNodes } from '../../test/simulated-nodes.ts';
import { barWidth, outcome } from '../wire/events.ts';
import { beginning } from './task-stream.ts';
import { Watcher } from './watcher.ts';

function scene(nodes: number, weather: Weather = 'busy', always = false) {
  const clock = virtualClock(100_000);
  const source = new SimulatedNodes({ nodes, clock, weather });
  const watcher = new Watcher({ source, clock, always, format: (text) => text.toUpperCase(), seen: () => undefined });
  const questions = (): number => [...source.asked.values()].reduce((sum, count) => sum + count, 0);
  return { clock, source, watcher, questions };
}

describe('The watcher', () => {
  it('asks the nodes once for all pages, and nothing while nobody looks', async () => {
    const { clock, watcher, questions } = scene(4);
    await clock.pass(20_000);
    expect(questions()).toBe(0);
    const leave = watcher.join();
    await clock.pass(10_000);
    const ofOne = questions();
    const others = Array.from({ length: 9 }, () => watcher.join());
    await clock.pass(10_000);
    expect(questions() - ofOne).toBeLessThan(1.3 * ofOne);
    for (const end of [leave, leave, ...others]) end();
    await clock.pass(15_000);
    const before = questions();
    await clock.pass(60_000);
    expect(questions()).toBe(before);
  });

  it('asks seldom while nobody looks, if the last hour shall have no gaps', async () => {
    const { clock, watcher, source } = scene(1, 'busy', true);
    await clock.pass(600_000);
    expect(source.asked.get('nodes')).toBeLessThan(65);
    expect(source.asked.get('events')).toBeUndefined();
    expect(watcher.hour.read(clock.now()).at.length).toBeGreaterThan(100);
    watcher.stop();
  });

  it('sees 200 nodes, and those that are gone, drain or fail', async () => {
    const { clock, watcher } = scene(200, 'failing');
    const leave = watcher.join();
    await clock.pass(15_000);
    const { nodes, problems, level, totals } = watcher.look();
    expect(nodes).toHaveLength(200);
    const up = nodes.filter(({ state }) => state === 'up').map(({ id }) => id);
    expect(up.slice(0, 4)).toEqual(['w1', 'w2', 'w4', 'w5']);
    expect(nodes.filter(({ state }) => state === 'lost')).toHaveLength(6);
    expect(level).toBe('bad');
    expect(problems[0]?.text).toMatch(/^6 nodes \(10\.0\.0\.3:7101, 10\.0\.0\.42:7101, …\) do not answer$/);
    expect(problems.find(({ view }) => view === 'errors')?.hint).toMatch(/^For example: \w+, job_failed: [A-Z]/);
    expect(totals.most).toBe(8 * 194);
    leave();
  });

  it('counts the clean-ups that are too old for its list', () => {
    const { cleanUps } = scene(1).watcher;
    for (let at = 0; at < 4_500; at += 1) cleanUps.add({ at, node: 'a', cause: 'caller', ms: 1, jobs: 1 });
    expect([cleanUps.list.length, cleanUps.more]).toEqual([2_000, 2_500]);
  });

  it('ends each bar of the task stream once, whatever page reads it from where', async () => {
    const { clock, watcher } = scene(2);
    const leave = watcher.join();
    await clock.pass(5_000);
    const bars = new Map<number, number>();
    for (let place = beginning, step = 0; step < 100; step += 1) {
      const { bars: news, next } = watcher.tasks.after(place, clock.now());
      for (let at = 0; at < news.bars.length; at += barWidth) {
        const [id = 0, how = 0] = [news.bars[at + 1], news.bars[at + 6]];
        expect(bars.get(id) ?? outcome.running).toBe(outcome.running);
        bars.set(id, how);
      }
      place = next;
      await clock.pass(250);
    }
    const running = [...bars.values()].filter((how) => how === outcome.running).length;
    expect(bars.size).toBeGreaterThan(100);
    expect(running).toBeLessThanOrEqual(16);
    leave();
  });
});
