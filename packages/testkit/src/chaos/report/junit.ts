import { stripVTControlCharacters } from 'node:util';
import type { Reported } from './page.ts';
import { text } from './text.ts';

/** The runs as JUnit XML, which most CI systems can show. */
export function junitReport(
  reports: readonly Reported[],
  skipped: readonly { readonly name: string; readonly why: string }[],
): string {
  const failures = reports.filter(({ verdict }) => verdict !== 'passed').length;
  const cases = [
    ...reports.map(({ scenario, says, verdict, violations, took }) => {
      const failure = `<failure message="${xml(says)}">${xml(violations.join('\n'))}</failure>`;
      return caseOf(scenario, took, verdict === 'passed' ? '' : failure);
    }),
    ...skipped.map(({ name, why }) => caseOf(name, 0, `<skipped message="${xml(why)}"/>`)),
  ];
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites><testsuite name="muster chaos" tests="${cases.length}" failures="${failures}" skipped="${skipped.length}">
${cases.join('\n')}
</testsuite></testsuites>
`;
}

function caseOf(name: string, ms: number, content: string): string {
  return `<testcase classname="muster chaos" name="${xml(name)}" time="${(ms / 1_000).toFixed(3)}">${content}</testcase>`;
}

/** Programs print colours and other control characters, which XML forbids. */
function xml(any: string): string {
  return text(stripVTControlCharacters(any).replaceAll(/[^\P{Cc}\n\t]/gu, ''));
}
