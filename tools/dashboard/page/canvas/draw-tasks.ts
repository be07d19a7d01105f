// Draws the task stream on a canvas: a row for each executor, and a coloured bar for each job.

import { barKind, outcome } from '../../src/wire/events.ts';
import type { Palette } from './colours.ts';
import { font } from './colours.ts';
import { drawAxis, drawUnknown } from './draw-axis.ts';
import type { Layout } from './layout.ts';
import { boxOf } from './layout.ts';
import type { TaskBars } from './task-bars.ts';
import { capacity } from './task-bars.ts';

/** The height that a node's name needs, in pixels. */
const nameHeight = 13;

/** Draws the task stream: one path for each colour, since that is five times as fast as a rectangle each. */
export function drawTasks(
  context: CanvasRenderingContext2D,
  bars: TaskBars,
  layout: Layout,
  colours: Palette,
  chosen: { readonly job: number | undefined; readonly place: number | undefined },
): void {
  const { width, height } = layout;
  context.clearRect(0, 0, width, height);
  drawGround(context, layout, colours);
  const byJob = new Map<number, Path2D>();
  const [failed, dropped, parked] = [new Path2D(), new Path2D(), new Path2D()];
  for (let at = bars.oldest; at < bars.count; at += 1) {
    const place = at % capacity;
    if ((bars.end[place] ?? 0) < layout.from) continue;
    const box = boxOf(bars, place, layout);
    if (box === undefined) continue;
    const [x, y, wide, high] = box;
    if (bars.kind[place] === barKind.parked) {
      parked.rect(x, y, wide, high);
      continue;
    }
    const job = bars.job[place] ?? 0;
    let path = byJob.get(job);
    if (path === undefined) byJob.set(job, (path = new Path2D()));
    // A gap tells bars apart that follow each other.
    path.rect(x, y, wide > 3 && bars.end[place] !== Infinity ? wide - 1 : wide, high);
    const how = bars.outcome[place];
    const cap = Math.min(3, Math.max(1, wide));
    if (how === outcome.failed) failed.rect(x + wide - cap, y, cap, high);
    else if (how === outcome.dropped && wide > 6) dropped.rect(x + wide - 2, y, 2, high);
  }
  for (const [job, path] of byJob) {
    context.globalAlpha = chosen.job === undefined || chosen.job === job ? 1 : 0.15;
    context.fillStyle = colours.job(bars.jobs.get(job) ?? '');
    context.fill(path);
  }
  context.globalAlpha = 1;
  context.fillStyle = hatch(context, colours.card);
  context.fill(parked);
  context.fillStyle = colours.dropped;
  context.fill(dropped);
  context.fillStyle = colours.failed;
  context.fill(failed);
  drawUnknown(context, bars.since, layout, colours);
  drawChosen(context, bars, layout, colours, chosen.place);
}

function drawChosen(
  context: CanvasRenderingContext2D,
  bars: TaskBars,
  layout: Layout,
  colours: Palette,
  place: number | undefined,
): void {
  const box = place === undefined ? undefined : boxOf(bars, place, layout);
  if (box === undefined) return;
  const [x, y, wide, high] = box;
  context.strokeStyle = colours.text;
  context.lineWidth = 2;
  context.strokeRect(x - 1, y - 1, wide + 2, high + 2);
}

function drawGround(context: CanvasRenderingContext2D, layout: Layout, colours: Palette): void {
  const { left, top, width, height, from, to, groups, rowHeight } = layout;
  context.font = font;
  context.textBaseline = 'middle';
  let named = -Infinity;
  for (const [at, { node, top: above, height: high, lines }] of groups.entries()) {
    if (at % 2 === 0 || groups.length <= 12) {
      context.fillStyle = colours.stripe;
      context.fillRect(left, above, width - left, high);
    }
    if (rowHeight > 8) {
      context.fillStyle = colours.card;
      for (let line = 1; line < lines; line += 1)
        context.fillRect(left, above + line * rowHeight - 0.5, width - left, 1);
    }
    const middle = above + high / 2;
    // Names of many nodes would cover each other.
    if (middle - named < nameHeight) continue;
    named = middle;
    context.fillStyle = colours.muted;
    context.fillText(fitted(context, node, left - 10), 0, middle);
  }
  drawAxis(context, { left, top, width, height, from, to, colours });
}

function fitted(context: CanvasRenderingContext2D, text: string, room: number): string {
  let shown = text;
  while (shown.length > 2 && context.measureText(shown).width > room) shown = `${shown.slice(0, -2)}…`;
  return shown;
}

let pattern: { readonly colour: string; readonly fill: CanvasPattern | string } | undefined;

/** Stripes in the colour of the ground: there the job does nothing. */
function hatch(context: CanvasRenderingContext2D, colour: string): CanvasPattern | string {
  if (pattern?.colour === colour) return pattern.fill;
  const tile = document.createElement('canvas');
  tile.width = tile.height = 6;
  const brush = tile.getContext('2d');
  if (brush === null) return colour;
  brush.strokeStyle = colour;
  brush.lineWidth = 2;
  for (const shift of [-6, 0, 6]) {
    brush.moveTo(shift, 6);
    brush.lineTo(shift + 6, 0);
  }
  brush.stroke();
  pattern = { colour, fill: context.createPattern(tile, 'repeat') ?? colour };
  return pattern.fill;
}
