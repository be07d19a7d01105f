// Renders the HTML reports of chaos runs and of sweeps.
import { duration } from '@muster/base/text';
import type { RunReport } from '../runs/run-report.ts';
import { drawStory, tellStory } from './drawing.ts';
import { text } from './text.ts';

const style = `
:root { color-scheme: light dark; --ink: #1c2430; --paper: #fff; --rule: #d5dae1; --job: #4a7fb5; --bad: #b3261e; --fault: #c77700; --good: #2e7d4f }
@media (prefers-color-scheme: dark) { :root { --ink: #e3e7ec; --paper: #14181d; --rule: #39424d; --job: #6ea3d8; --bad: #ff8a80; --fault: #ffb74d; --good: #7bc99b } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); max-width: 70rem; margin: 2rem auto; padding: 0 1rem }
h2 { font-size: 1rem; margin: 2rem 0 .3rem } .failed { color: var(--bad) } li.failed { white-space: pre-wrap; overflow-wrap: anywhere } .passed { color: var(--good) }
th, td { text-align: left; padding: 0 1.5rem 0 0 } a { color: inherit } svg { width: 100%; height: auto } svg text { font: 11px system-ui, sans-serif; fill: var(--ink) }
.bound { fill: var(--fault); opacity: .16 } .bound-told { background: color-mix(in srgb, var(--fault) 16%, transparent) } svg .said { font-size: 9px } section p { margin: .2rem 0 .5rem }
.rule { stroke: var(--rule) } .job { fill: var(--job); opacity: .8 } .life { fill: var(--rule); opacity: .45 } svg .name { font-size: 8.5px; fill: #fff }
svg text, svg line { pointer-events: auto } details { font-size: .85rem } .kill-told, .stop-told { color: var(--bad) } .fault-told { color: var(--fault) } .heal-told { color: var(--good) }
 .kill, .stop { stroke: var(--bad); stroke-width: 2 }
.fault { stroke: var(--fault); stroke-width: 2 } .start, .heal, .end, .note { stroke: var(--good); stroke-width: 1.5 }
`;

type Reported = Pick<RunReport, 'scenario' | 'says' | 'violations' | 'took'> &
  Partial<Omit<RunReport, 'verdict'>> & { readonly verdict: string };

/** A trial of a sweep. */
export interface TrialReport extends Reported {
  readonly verdict: 'passed' | 'failed' | 'skipped';
  /** Why it was skipped, or how many requests have failed. */
  readonly note: string;
  /** The fault, if it has landed. */
  readonly fault?: string | undefined;
  /** It was skipped because this service has no such step or fault. */
  readonly cannotApply?: boolean;
}

/** A self-contained page with a summary, a table of the trials, and the events of each. */
export function sweepPage(trials: readonly TrialReport[], totals: string, summary: readonly string[]): string {
  const rows = trials.map(
    ({ scenario, verdict, took, note }, at) =>
      `<tr><td><a href="#${at}">${text(scenario)}</a><td class="${verdict}">${verdict}<td>${duration(took)}<td>${text(note)}`,
  );
  return `${headOf('muster chaos')}<h1>${totals}</h1>
<ul>${summary.map((line) => `<li>${text(line)}`).join('\n')}</ul>
<table><tr><th>Trial<th>Result<th>Time<th>Note${rows.join('\n')}</table>
<p>Times are relative to the fault. Grey bands are the service and its nodes, bars are jobs, and lines are faults. Point at one to read it.</p>
${trials.map(sectionOf).join('\n')}</html>`;
}

/** A self-contained page with the events of each run. */
export function reportPage(
  reports: readonly Reported[],
  skipped: readonly { readonly name: string; readonly why: string }[],
): string {
  const failed = reports.filter(({ verdict }) => verdict === 'failed').length;
  const not = skipped.map(({ name, why }) => `<li>${text(name)}: ${text(why)}</li>`).join('');
  return `${headOf('muster-chaos')}<h1>Chaos on real processes</h1>
<p>${reports.length} runs, ${failed} failed. Times are relative to the fault. Grey bands are processes, and bars are jobs, as reported by their nodes. Clean-up must be complete at the end of the <b class="bound-told">tinted</b> time. Lines are actions: <b class="kill-told">kills and stops</b>, <b class="fault-told">faults of links</b> (the short lines below show when they affected bytes), <b class="heal-told">starts and ends of faults</b>. Point at a line to read it.</p>
${reports.map(sectionOf).join('\n')}
<h2>Skipped here</h2><ul>${not}</ul></html>
`;
}

function headOf(title: string): string {
  return `<!doctype html><html lang="en"><meta charset="utf-8"><title>${title}</title><meta name="viewport" content="width=device-width"><style>${style}</style>`;
}

function sectionOf({ scenario, says, seed, verdict, cleanUp, bound, violations, story }: Reported, at: number): string {
  const clean = cleanUp === undefined ? '' : `, clean after ${Math.round(cleanUp)} ms of ${bound} ms`;
  const broken = violations.map((violation) => `<li class="failed">${text(violation)}</li>`).join('');
  return `<section id="${at}"><h2>${text(scenario)}${seed === undefined ? '' : `, seed ${seed}`}: <span class="${['passed', 'skipped'].includes(verdict) ? verdict : 'failed'}">${verdict}</span>${clean}</h2>
<p>${text(says)}</p>${broken && `<ul>${broken}</ul>`}${story ? drawStory(story) + tellStory(story) : ''}</section>`;
}
