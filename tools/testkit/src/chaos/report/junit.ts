import { stripVTControlCharacters } from 'node:util';
import type { TrialReport } from './page.ts';
import { text } from './text.ts';

/** Formats the trials of a chaos sweep as JUnit XML, which most CI systems can show. */
export function junitReport(reports: readonly TrialReport[]): string {
  const count = (wanted: string): number => reports.filter(({ verdict }) => verdict === wanted).length;
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites><testsuite name="muster chaos" tests="${reports.length}" failures="${count('failed')}" skipped="${count('skipped')}">
${reports.map(caseOf).join('\n')}
</testsuite></testsuites>
`;
}

function caseOf({ scenario, says, verdict, violations, took, note }: TrialReport): string {
  const details = xml(violations.join('\n'));
  const content = {
    passed: details && `<system-out>${details}</system-out>`,
    failed: `<failure message="${xml(says)}">${details}</failure>`,
    skipped: `<skipped message="${xml(note)}"/>`,
  }[verdict];
  return `<testcase classname="muster chaos" name="${xml(scenario)}" time="${(took / 1_000).toFixed(3)}">${content}</testcase>`;
}

/** Programs print colours and other control characters, which XML forbids. */
function xml(any: string): string {
  return text(stripVTControlCharacters(any).replaceAll(/[^\P{Cc}\n\t]/gu, ''));
}
