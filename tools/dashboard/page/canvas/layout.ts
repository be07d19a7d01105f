// Computes the geometry of the task stream's canvas: where each executor's row and each job's bar is drawn.

import { barKind } from '../../src/wire/events.ts';
import type { Row, TaskBars } from './task-bars.ts';
import { capacity } from './task-bars.ts';

/** Rows below this height, in pixels, cannot be told apart. The page then draws counts of busy executors instead. */
export const minRowHeight = 2.5;

/** The position of a node's rows. */
export interface Group {
  readonly node: string;
  readonly top: number;
  readonly height: number;
  readonly lines: number;
}

/** The geometry of the picture, in CSS pixels and milliseconds. */
export interface Layout {
  readonly width: number;
  readonly height: number;
  /** The width of the names. */
  readonly left: number;
  /** The height of the time axis. */
  readonly top: number;
  readonly from: number;
  readonly to: number;
  readonly groups: readonly Group[];
  readonly rowHeight: number;
  /** The number of lines of all nodes. */
  readonly lines: number;
  /** The upper edge of each row, by its number. Executors that follow each other share a line. */
  readonly tops: ReadonlyMap<number, number>;
  /** How many jobs were beside each other in each row. */
  readonly tracks: ReadonlyMap<number, number>;
  /** When each lost node has answered last: its jobs are drawn until then. */
  readonly lost: ReadonlyMap<string, number>;
}

const axisHeight = 20;
const maxRowHeight = 26;
/** Rows stay for a while when their executor is idle or gone, so that the picture does not jump. */
const rowMs = 120_000;

export interface Frame {
  readonly width: number;
  readonly height: number;
  readonly from: number;
  readonly to: number;
  /** All nodes, in their order. */
  readonly nodes: readonly string[];
  readonly lost: ReadonlyMap<string, number>;
}

/** Places the rows: each node has its executors below each other. */
export function layoutOf(bars: TaskBars, { width, height, from, to, nodes, lost }: Frame): Layout {
  const byNode = new Map<string, Map<number, Row[]>>(nodes.map((node) => [node, new Map<number, Row[]>()]));
  const tracks = tracksOf(bars, from);
  for (const row of bars.rows.values()) {
    const { node, line, index, seen } = row;
    const lines = byNode.get(node);
    if (line === undefined || lines === undefined || (!tracks.has(index) && seen <= from - rowMs)) continue;
    lines.set(line, [...(lines.get(line) ?? []), row]);
  }
  const gap = nodes.length > 40 ? 0 : nodes.length > 12 ? 2 : 6;
  const lines = [...byNode.values()].reduce((sum, { size }) => sum + Math.max(1, size), 0);
  const room = height - axisHeight - gap * byNode.size;
  const rowHeight = Math.max(0.25, Math.min(maxRowHeight, room / Math.max(1, lines)));
  const tops = new Map<number, number>();
  const groups: Group[] = [];
  let top = axisHeight;
  for (const [node, byLine] of byNode) {
    const inOrder = [...byLine].sort(([a], [b]) => a - b);
    for (const [at, [, rows]] of inOrder.entries()) for (const { index } of rows) tops.set(index, top + at * rowHeight);
    const groupHeight = Math.max(1, byLine.size) * rowHeight;
    groups.push({ node, top, height: groupHeight, lines: byLine.size });
    top += groupHeight + gap;
  }
  const longest = nodes.reduce((max, node) => Math.max(max, node.length), 0);
  const left = Math.min(width * 0.25, 18 + 7 * Math.min(longest, 18));
  return { width, height, left, top: axisHeight, from, to, groups, rowHeight, lines, tops, tracks, lost };
}

function tracksOf(bars: TaskBars, from: number): Map<number, number> {
  const tracks = new Map<number, number>();
  for (let at = bars.oldest; at < bars.count; at += 1) {
    const place = at % capacity;
    if ((bars.end[place] ?? 0) < from) continue;
    const row = bars.row[place] ?? 0;
    tracks.set(row, Math.max(tracks.get(row) ?? 1, (bars.track[place] ?? 0) + 1));
  }
  return tracks;
}

/** When a bar ends in the picture. */
export function endIn(bars: TaskBars, place: number, { to, lost }: Pick<Layout, 'to' | 'lost'>): number {
  const end = bars.end[place] ?? 0;
  if (end !== Infinity || lost.size === 0) return Math.min(to, end);
  return Math.min(to, lost.get(bars.rows.get(bars.row[place] ?? 0)?.node ?? '') ?? to);
}

/** A rectangle of a bar. Undefined: it is outside. */
export function boxOf(
  bars: TaskBars,
  place: number,
  layout: Layout,
): readonly [x: number, y: number, width: number, height: number] | undefined {
  const { left, width, from, to, tops, tracks, rowHeight } = layout;
  const row = bars.row[place] ?? 0;
  const top = tops.get(row);
  const [start, end] = [bars.start[place] ?? 0, endIn(bars, place, layout)];
  if (top === undefined || end < from || start > to) return undefined;
  const scale = (width - left) / (to - from);
  const x = left + Math.max(0, start - from) * scale;
  const wide = Math.max(0.75, left + (end - from) * scale - x);
  const padding = rowHeight > 8 ? 1 : 0;
  const inner = rowHeight - 2 * padding;
  if (bars.kind[place] !== barKind.job) {
    const height = inner * (bars.part[place] ?? 1);
    return [x, top + padding + inner - height, wide, height];
  }
  const track = inner / (tracks.get(row) ?? 1);
  return [x, top + padding + track * (bars.track[place] ?? 0), wide, track > 4 ? track - 1 : track];
}
