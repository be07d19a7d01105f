// Formats the results of chaos runs and of soak tests as tables for the terminal.
import { table } from '@muster/base/text';
import type { RunReport } from '../runs/run-report.ts';
import type { Course } from '../soak/flat.ts';
import type { Scenario } from '../runs/scenario.ts';

/** Runs by scenario as a table for the terminal: number of runs, observed faults, and the duration of clean-up. */
export function chaosTable(reports: readonly RunReport[], scenarios: readonly Scenario[]): string {
  const rows = scenarios.flatMap(({ name }) => {
    const own = reports.filter(({ scenario }) => scenario === name);
    return own.length === 0 ? [] : [rowOf(name, own)];
  });
  return lined(['scenario', 'runs', 'passed', 'fired', 'clean-up p50', 'max', 'bound', ''], rows);
}

/** The usage of each process in a soak, after warming up and at the end. */
export function soakTable(courses: readonly Course[]): string {
  const rows = courses.map(({ name, samples, memory, descriptors, verdict }) => {
    return [name, String(samples), ...memory.map(mib), ...descriptors.map(String), verdict];
  });
  return lined(['process', 'samples', 'MiB then', 'at the end', 'files then', 'at the end', ''], rows);
}

function mib(bytes: number): string {
  return (bytes / 2 ** 20).toFixed(1);
}

function rowOf(name: string, own: readonly RunReport[]): string[] {
  const times = own.flatMap(({ cleanUp }) => (cleanUp === undefined ? [] : [cleanUp])).sort((a, b) => a - b);
  const fired = [...new Set(own.flatMap((report) => report.fired))].join(', ');
  const passed = own.filter(({ verdict }) => verdict === 'passed').length;
  const notRun = own.filter(({ verdict }) => verdict === 'not run').length;
  const unjudged = own.filter(({ verdict }) => verdict === 'not judged').length;
  return [
    name,
    String(own.length),
    String(passed),
    fired,
    ms(times[Math.floor((times.length - 1) / 2)]),
    ms(times.at(-1)),
    times.length === 0 ? '' : ms(own[0]?.bound),
    [
      notRun > 0 ? `${notRun} NOT RUN: the fault had no effect` : '',
      unjudged > 0 ? `${unjudged} NOT JUDGED: other programs kept the machine busy` : '',
      passed + notRun + unjudged < own.length ? 'FAILED' : '',
    ]
      .filter(Boolean)
      .join(', '),
  ];
}

function ms(time: number | undefined): string {
  return time === undefined ? '' : `${Math.round(time)} ms`;
}

function lined(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const columns = heads.map((head, at) => ({ head, of: (row: readonly string[]) => row[at] ?? '' }));
  return table(columns, rows).join('\n');
}
