import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { capacity, TaskBars } from '../page/canvas/task-bars.ts';
import { linkToPanel, panels } from '../page/state/grafana.ts';
import type { Bars } from './wire/events.ts';
import { barKind, outcome } from './wire/events.ts';

const none: Bars = { now: 0, isFirst: false, rows: [], jobs: [], bars: [] };
/** A bar in the first row, or in another one. `ms` -1: it runs. */
const bar = (id: number, start: number, ms: number, row = 1): number[] => {
  const how = ms < 0 ? outcome.running : outcome.done;
  return [barKind.job, id, row, 1, start, ms, how];
};

describe('The bars that the page remembers', () => {
  it('keep a job that runs, however many have come and gone since', () => {
    const tasks = new TaskBars();
    tasks.add({ ...none, isFirst: true, rows: [[1, 'a', 1]], jobs: [[1, 'long']], bars: bar(1, 0, -1) });
    for (let id = 2; id < 2.5 * capacity; id += 1) tasks.add({ ...none, bars: bar(id, id, 1) });
    const running = [...tasks.id.keys()].filter((place) => tasks.end[place] === Infinity);
    expect(running.map((place) => tasks.id[place])).toEqual([1]);
    tasks.add({ ...none, bars: bar(1, 0, 900_000) });
    expect(tasks.end[running[0] ?? -1]).toBe(900_000);
  });

  it('put an executor that follows an ended one into its line, so that a node has no more lines than executors', () => {
    const tasks = new TaskBars();
    const rows = [1, 2, 3, 4].map((row) => [row, 'a', row] as const);
    const lines = (): unknown => [...tasks.rows.values()].map(({ line }) => line);
    tasks.add({ ...none, isFirst: true, rows, bars: [...bar(1, 0, -1, 1), ...bar(2, 0, 50, 2), ...bar(3, 60, 10, 3)] });
    tasks.place(() => 2);
    expect(lines()).toEqual([0, 1, 1, undefined]);
    // Both are busy, so there is one more for a moment.
    tasks.add({ ...none, bars: [...bar(4, 80, -1, 3), ...bar(5, 90, 10, 4)] });
    tasks.place(() => 2);
    expect(lines()).toEqual([0, 1, 1, 2]);
    // The second executor was only idle: it needs a line of its own again.
    tasks.add({ ...none, bars: [...bar(1, 0, 100), ...bar(6, 120, 10, 2)] });
    tasks.place(() => 2);
    expect(lines()).toEqual([0, 0, 1, 2]);
  });

  it('forget executors that are gone with their last bars', () => {
    const tasks = new TaskBars();
    for (let row = 1; row <= 20_000; row += 1) {
      const bars = Array.from({ length: 16 }, (_, at) => bar(16 * row + at, row, 1, row)).flat();
      tasks.add({ ...none, rows: [[row, 'a', row]], bars });
    }
    expect(tasks.rows.size).toBeLessThan(8_193);
    expect(tasks.rows.has(20_000)).toBe(true);
  });
});

it('Each link to Grafana leads to the panel of that title in the dashboard that is shipped', () => {
  const shipped = JSON.parse(readFileSync(new URL('../../../monitoring/grafana.json', import.meta.url), 'utf8')) as {
    readonly uid: string;
    readonly panels: readonly { readonly id: number }[];
  };
  for (const { id, title } of Object.values(panels))
    expect(shipped.panels.find((panel) => panel.id === id)).toMatchObject({ title, type: 'timeseries' });
  const url = `https://grafana.test/sub/d/${shipped.uid}/muster?viewPanel=${panels.cleanUps.id}`;
  expect(linkToPanel('https://grafana.test/sub/', 'cleanUps')).toBe(url);
});
