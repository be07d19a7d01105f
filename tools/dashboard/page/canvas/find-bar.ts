// Finds the bar of the task stream that the user points at, or moves to with the arrow keys.

import { barKind } from '../../src/wire/events.ts';
import type { Layout } from './layout.ts';
import { boxOf } from './layout.ts';
import type { TaskBars } from './task-bars.ts';
import { capacity } from './task-bars.ts';

/** Rows down, and bars to the right. */
export const steps: Readonly<Record<string, readonly [rows: number, bars: number]>> = {
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
};

function* shown(tasks: TaskBars, places: Layout): Generator<number> {
  for (let at = tasks.oldest; at < tasks.count; at += 1) {
    const place = at % capacity;
    if (tasks.kind[place] === barKind.job && boxOf(tasks, place, places) !== undefined) yield place;
  }
}

/** The index of the bar at a point of the picture. */
export function barAt(tasks: TaskBars, places: Layout, x: number, y: number): number | undefined {
  let found: number | undefined;
  for (const place of shown(tasks, places)) {
    const [left = 0, top = 0, width = 0, height = 0] = boxOf(tasks, place, places) ?? [];
    // A margin makes the bars of short jobs easier to hit.
    if (x >= left - 2 && x <= left + width + 2 && y >= top && y <= top + height) found = place;
  }
  return found;
}

/** The next bar in a direction; the newest one if none is chosen. */
export function neighbour(
  tasks: TaskBars,
  places: Layout,
  from: number | undefined,
  [rows, bars]: readonly [number, number],
): number | undefined {
  const all = [...shown(tasks, places)];
  if (from === undefined || !all.includes(from)) return all.at(-1);
  const start = tasks.start[from] ?? 0;
  const topOf = (place: number): number => places.tops.get(tasks.row[place] ?? 0) ?? 0;
  const lines = [...new Set(places.tops.values())].sort((a, b) => a - b);
  const wanted = lines[lines.indexOf(topOf(from)) + rows];
  const beside = all.filter((place) => topOf(place) === wanted && place !== from);
  const distance = (place: number): number => (tasks.start[place] ?? 0) - start;
  const fits = beside.filter((place) => bars === 0 || Math.sign(distance(place)) === bars);
  return fits.sort((a, b) => Math.abs(distance(a)) - Math.abs(distance(b)))[0] ?? from;
}
