import { barKind, outcome } from '../../src/wire/events.ts';
import type { Palette } from './colours.ts';
import { drawAxis, drawUnknown } from './draw-axis.ts';
import type { Layout } from './layout.ts';
import { endIn } from './layout.ts';
import type { TaskBars } from './task-bars.ts';
import { capacity } from './task-bars.ts';

/**
 * Draws the task stream as a stacked area chart: how many executors were busy with each job over time. It is for
 * clusters with too many executors for a row each.
 */
export function drawShares(
  context: CanvasRenderingContext2D,
  bars: TaskBars,
  layout: Layout,
  colours: Palette,
  { job: only, most: max }: { readonly job: number | undefined; readonly most: number },
): void {
  const { width, height, left, top, from, to, tops } = layout;
  context.clearRect(0, 0, width, height);
  const slots = Math.ceil((width - left) / 3);
  const perMs = slots / (to - from);
  const sums = new Map<number, Float32Array>();
  const failed = new Float32Array(slots + 2);
  for (let at = bars.oldest; at < bars.count; at += 1) {
    const place = at % capacity;
    const [start, end] = [Math.max(from, bars.start[place] ?? 0), endIn(bars, place, layout)];
    if (end <= start || bars.kind[place] === barKind.parked || !tops.has(bars.row[place] ?? 0)) continue;
    const job = bars.job[place] ?? 0;
    let sum = sums.get(job);
    if (sum === undefined) sums.set(job, (sum = new Float32Array(slots + 2)));
    const part = bars.part[place] ?? 1;
    step(sum, (start - from) * perMs, part);
    step(sum, (end - from) * perMs, -part);
    const last = Math.floor((end - from) * perMs);
    if (bars.outcome[place] === outcome.failed) failed[last] = (failed[last] ?? 0) + 1;
  }
  const scale = (height - top - 10) / Math.max(1, max);
  const base = new Float32Array(slots).fill(height - 6);
  const order = [...sums.keys()].sort((a, b) => a - b);
  for (const job of order) {
    context.globalAlpha = only === undefined || only === job ? 1 : 0.15;
    context.fillStyle = colours.job(bars.jobs.get(job) ?? '');
    context.beginPath();
    let busy = 0;
    for (let slot = 0; slot < slots; slot += 1) {
      busy += sums.get(job)?.[slot] ?? 0;
      const lower = base[slot] ?? 0;
      // Clocks are known to some milliseconds only, so that jobs which follow each other may seem to overlap.
      const high = Math.min(lower - top - 4, Math.max(0, busy) * scale);
      context.rect(left + slot * 3, lower - high, 3.3, high);
      base[slot] = lower - high;
    }
    context.fill();
  }
  context.globalAlpha = 1;
  drawFailures(context, failed, layout, colours);
  drawUnknown(context, bars.since, layout, colours);
  drawAxis(context, { ...layout, colours });
  context.fillStyle = colours.muted;
  context.textBaseline = 'middle';
  for (const share of [0, 0.5, 1])
    context.fillText(String(Math.round(share * max)), 0, height - 6 - share * max * scale);
}

/** Records a step of `by` at the fractional position `at`. A running sum of the array then gives the values. */
function step(sums: Float32Array, at: number, by: number): void {
  const place = Math.floor(at);
  const rest = at - place;
  sums[place] = (sums[place] ?? 0) + by * (1 - rest);
  sums[place + 1] = (sums[place + 1] ?? 0) + by * rest;
}

/** A red line at the bottom: the higher, the more jobs have failed at that time. */
function drawFailures(
  context: CanvasRenderingContext2D,
  failed: Float32Array,
  { left, height }: Layout,
  colours: Palette,
): void {
  context.fillStyle = colours.failed;
  for (const [slot, count] of failed.entries())
    if (count > 0) context.fillRect(left + slot * 3, height - 5, 2.5, Math.min(5, 2 + Math.log2(count)));
}
