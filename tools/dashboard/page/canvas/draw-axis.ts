// Draws the time axis of the task stream's canvas, and dims the time for which data is missing.

import type { Palette } from './colours.ts';
import { font } from './colours.ts';
import type { Layout } from './layout.ts';

type Axis = Pick<Layout, 'left' | 'top' | 'width' | 'height' | 'from' | 'to'> & { readonly colours: Palette };

/** Draws labelled grid lines at round times before now. */
export function drawAxis(
  context: CanvasRenderingContext2D,
  { left, top, width, height, from, to, colours }: Axis,
): void {
  const steps = [1_000, 2_000, 5_000, 10_000, 15_000, 30_000, 60_000, 120_000];
  const wanted = (to - from) / Math.max(2, (width - left) / 110);
  const step = steps.find((one) => one >= wanted) ?? 300_000;
  context.font = font;
  context.textAlign = 'right';
  for (let ago = 0; ago < to - from; ago += step) {
    const x = width - (ago * (width - left)) / (to - from);
    context.fillStyle = colours.line;
    context.fillRect(Math.round(x) - 1, top - 3, 1, height - top + 3);
    context.fillStyle = colours.muted;
    const text = ago === 0 ? 'now' : ago % 60_000 === 0 ? `−${ago / 60_000} min` : `−${ago / 1_000} s`;
    if (x - left > 30) context.fillText(text, x - 2, top / 2 - 1);
  }
  context.textAlign = 'left';
}

const unknown = 'Nobody was looking: jobs may be missing';

/** Dims the time before `since`, for which jobs may be missing, so that it does not look quiet. */
export function drawUnknown(
  context: CanvasRenderingContext2D,
  since: number,
  { left, top, width, height, from, to }: Layout,
  colours: Palette,
): void {
  const until = Math.min(width, left + ((since - from) * (width - left)) / (to - from));
  if (until <= left) return;
  context.globalAlpha = 0.7;
  context.fillStyle = colours.card;
  context.fillRect(left, top, until - left, height - top);
  context.globalAlpha = 1;
  context.font = font;
  context.fillStyle = colours.muted;
  if (context.measureText(unknown).width < until - left - 20) context.fillText(unknown, left + 10, (top + height) / 2);
}
