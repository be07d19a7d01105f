// The legend of the task stream, which also filters by job, and a summary of the stream for screen readers.

import type { ReadonlySignal } from '@preact/signals';
import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import { barKind } from '../../src/wire/events.ts';
import { palette } from '../canvas/colours.ts';
import { capacity } from '../canvas/task-bars.ts';
import { many } from '../format.ts';
import { filter } from '../state/place.ts';
import { newestBar, serverNow, tasks } from '../state/server.ts';

/** The time that the stream shows, in ms. */
export const span: ReadonlySignal<number> = computed(
  () => [15_000, 300_000].find((ms) => String(ms) === filter('span')) ?? 60_000,
);

/** Jobs in the picture, those with the most time first. */
const shares = computed(() => {
  void newestBar.value;
  const sums = new Map<number, number>();
  const now = serverNow();
  const from = now - span.value;
  for (let at = tasks.oldest; at < tasks.count; at += 1) {
    const place = at % capacity;
    if (tasks.kind[place] === barKind.parked || (tasks.end[place] ?? 0) < from) continue;
    const job = tasks.job[place] ?? 0;
    const ms = Math.min(now, tasks.end[place] ?? 0) - Math.max(from, tasks.start[place] ?? 0);
    sums.set(job, (sums.get(job) ?? 0) + ms * (tasks.part[place] ?? 1));
  }
  return [...sums].map(([job, ms]) => ({ job, ms })).sort((a, b) => b.ms - a.ms);
});

const maxNamed = 12;

interface LegendProps {
  readonly chosen: number | undefined;
  readonly choose: (job: number) => void;
}

/** The colours of jobs. Each is a button that shows only this job. */
export function TaskLegend({ chosen, choose }: LegendProps): JSX.Element {
  const colours = palette();
  return (
    <ul class="legend">
      {shares.value.slice(0, maxNamed).map(({ job }) => (
        <li key={job}>
          <button aria-pressed={chosen === job} onClick={() => choose(job)} title="Show only this job">
            <i style={{ background: colours.job(tasks.jobs.get(job) ?? '') }} />
            {tasks.jobs.get(job)}
          </button>
        </li>
      ))}
      {shares.value.length > maxNamed && <li class="key">and {shares.value.length - maxNamed} more</li>}
      <li class="key">
        <i class="failed" /> failed
      </li>
      <li class="key">
        <i class="parked" /> waits for its reader
      </li>
    </ul>
  );
}

/** The picture in a sentence. */
export const summary: ReadonlySignal<string> = computed(() => {
  const all = shares.value;
  if (all.length === 0) return 'No job has run in this time.';
  const names = all.slice(0, 3).map(({ job }) => tasks.jobs.get(job));
  return `${many(all.length, 'kind')} of jobs; most time took ${names.join(', ')}.`;
});
