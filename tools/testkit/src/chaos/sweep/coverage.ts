/** Summarises the coverage of a sweep, for the terminal and the page. */
import { many } from '@muster/base/text';
import type { TrialReport } from '../report/page.ts';

/** `untried`: what the sweep had no trial for. */
export function coverageOf(trials: readonly TrialReport[], untried: readonly string[]): string[] {
  const landed = new Map<string, number>();
  const skipped: string[] = [];
  for (const { scenario, fault, verdict } of trials)
    if (verdict === 'skipped') skipped.push(scenario);
    else if (fault !== undefined) landed.set(fault, (landed.get(fault) ?? 0) + 1);
  const faults = Array.from(landed, ([fault, count]) => `${count} × ${fault}`);
  const gaps = skipped.length > 0 ? [...untried, `${skipped.join(', ')} (skipped)`] : untried;
  return [`Faults that landed: ${faults.join(', ') || 'none'}.`, ...gaps.map((gap) => `Not tried: ${gap}.`)];
}

export function totalsOf(reports: readonly TrialReport[]): string {
  // This report is no trial, but says why the sweep has stopped.
  const trials = reports.filter(({ scenario }) => scenario !== 'sweep');
  const end = trials.length < reports.length ? ' The sweep is incomplete.' : '';
  const count = (wanted: string): number => trials.filter(({ verdict }) => verdict === wanted).length;
  const failed = count('failed') > 0 ? ` ${count('failed')} failed,` : '';
  return `${many(count('passed'), 'trial')} passed,${failed} ${count('skipped')} skipped.${end}`;
}
