// Draws the timeline of one chaos run as SVG, for the HTML reports.
import { many } from '@muster/base/text';
import type { Span } from '../lab/timeline.ts';
import type { Story } from '../runs/story.ts';
import { text } from './text.ts';

/** Sizes in pixels: the drawing, the column of names, a line, and the labels above the bars of a lane. */
const width = 1_000;
const left = 110;
const line = 12;
const words = 14;
/** The drawing starts this time before the fault, in ms. It leaves out the start of the cluster. */
const before = 1_000;

/**
 * Draws a lane for each party: a pale band for its process, bars for its jobs, and lines for what was done to it. Time runs
 * to the right, relative to the fault.
 */
export function drawStory(story: Story): string {
  const { parties, to, blow, due, events, links } = story;
  const from = Math.max(story.from, blow - before);
  const [spans, alive] = [story.spans, story.lives].map((all) =>
    all.flatMap((span) => (span.to < from ? [] : [{ ...span, from: Math.max(span.from, from) }])),
  ) as [Span[], Span[]];
  const x = (at: number): number => left + ((at - from) / Math.max(1, to - from)) * (width - left - 10);
  let top = 4;
  const lanes = parties.map((party) => {
    const rows = stacked(spans.filter((span) => span.party === party));
    const height = Math.max(1, rows.length) * line + words + 6;
    const at = top;
    top += height;
    const lives = alive.filter((span) => span.party === party).map((span) => bandOf(span, x, at + 2, height - 4));
    const bars = rows.flatMap((row, i) => row.map((span) => barOf(span, x, at + words + i * line)));
    const marks = events
      .filter((event) => event.at >= from && (event.party === party || event.party === 'lab'))
      .map(({ at: when, kind, what, party: whose }, i, all) => {
        const room = x(all[i + 1]?.at ?? to) - x(when) - 6;
        const label = whose === 'lab' && party !== parties[0] ? '' : wordsOf(x(when), at, kind, what, room);
        return markOf(x(when), at, height, kind, `${seconds(when - blow)} ${kind}: ${what}`) + label;
      });
    const hits = links
      .filter(({ node, event, at: when }) => node === party && event === 'fired' && when >= from)
      .map(({ at: when, ...fact }) => {
        const { kind, direction = '', role } = fact as unknown as Record<string, string>;
        return markOf(
          x(when),
          at + height - 8,
          6,
          'fault',
          `${seconds(when - blow)} ${kind} ${direction} affects a link of the ${role === 'coordinator' ? parties[0] : role}`,
        );
      });
    return `<line class="rule" x1="0" x2="${width}" y1="${at + height}" y2="${at + height}"/><text x="0" y="${at + 14}">${text(party)}</text>${lives.join('')}${bars.join('')}${marks.join('')}${hits.join('')}`;
  });
  const bound = due === undefined ? '' : boundOf(x(blow), x(Math.min(due, to)), top);
  return `<svg viewBox="0 0 ${width} ${top + 22}" role="img" aria-label="what happened when">${bound}${lanes.join('')}${scaleOf(story, x, top)}</svg>`;
}

/** The time in which jobs had to end. */
function boundOf(from: number, to: number, height: number): string {
  return `<rect class="bound" x="${round(from)}" y="0" width="${round(to - from)}" height="${height}"><title>the time limit for clean-up</title></rect>`;
}

/** The label of an action, if there is room for it. */
function wordsOf(at: number, y: number, kind: string, what: string, room: number): string {
  const max = Math.floor(Math.min(room, width - at - 6) / 4.6);
  const said = what.length > max ? kind : what;
  return said.length > max ? '' : `<text class="said" x="${round(at + 4)}" y="${y + 10}">${text(said)}</text>`;
}

/** The lifetime of a process. */
function bandOf({ from, to, what }: Span, x: (at: number) => number, y: number, height: number): string {
  const size = Math.max(1, x(to) - x(from));
  return `<rect class="life" x="${round(x(from))}" y="${y}" width="${round(size)}" height="${height}"><title>${text(what)}</title></rect>`;
}

function barOf({ from, to, what }: Span, x: (at: number) => number, y: number): string {
  const size = Math.max(1, x(to) - x(from));
  const [name = ''] = what.split(' ');
  const fits = size > 7 * name.length;
  const label = fits ? `<text class="name" x="${round(x(from) + 3)}" y="${y + line - 3.5}">${text(name)}</text>` : '';
  return `<rect class="job" x="${round(x(from))}" y="${y}" width="${round(size)}" height="${line - 2}"><title>${text(what)}: ${Math.round(to - from)} ms</title></rect>${label}`;
}

function markOf(x: number, y: number, height: number, kind: string, title: string): string {
  return `<line class="${kind}" x1="${round(x)}" x2="${round(x)}" y1="${y}" y2="${y + height}"><title>${text(title)}</title></line>`;
}

/** A label for each second after the fault. */
function scaleOf({ blow, to }: Story, x: (at: number) => number, y: number): string {
  const step = Math.max(1, Math.ceil((to - blow) / 20_000));
  const ticks = Array.from({ length: Math.floor((to - blow) / 1_000 / step) + 1 }, (_, i) => i * step);
  return ticks.map((i) => `<text x="${round(x(blow + i * 1_000) - 3)}" y="${y + 16}">${i} s</text>`).join('');
}

/** Arranges overlapping spans in rows. */
function stacked(spans: readonly Span[]): Span[][] {
  const rows: Span[][] = [];
  for (const span of [...spans].sort((a, b) => a.from - b.from)) {
    const row = rows.find((one) => (one.at(-1)?.to ?? 0) <= span.from);
    if (row === undefined) rows.push([span]);
    else row.push(span);
  }
  return rows;
}

/** All actions with their times as text, for readers who cannot point at the drawing. */
export function tellStory({ events, blow }: Story): string {
  const rows = events.map(
    ({ at, party, kind, what }) => `<li class="${kind}-told">${seconds(at - blow)} ${text(party)}: ${text(what)}</li>`,
  );
  return `<details><summary>${many(events.length, 'event')}</summary><ol>${rows.join('')}</ol></details>`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}

function round(pixels: number): number {
  return Math.round(pixels * 10) / 10;
}
