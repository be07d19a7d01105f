import { expect, it } from 'vitest';
import type { RunRequest } from './run.ts';
import type { RunReport } from './run-report.ts';
import { runAll } from './run-all.ts';
import { scenarios } from './table.ts';

/** Runs that are late while another one runs, and pass otherwise. */
function rig(): { readonly run: (order: RunRequest) => Promise<RunReport>; readonly most: () => number } {
  let [open, max] = [0, 0];
  const run = async ({ seed }: RunRequest): Promise<RunReport> => {
    open += 1;
    max = Math.max(max, open);
    const verdict = open > 1 ? 'not judged' : 'passed';
    await new Promise((done) => setImmediate(done));
    open -= 1;
    return { seed, verdict } as RunReport;
  };
  return { run, most: () => max };
}

const orders = [1, 2, 3, 4].map((seed) => ({ scenario: scenarios[0]!, seed }));

it('runs scenarios side by side, and repeats late ones alone', async () => {
  const { run, most: max } = rig();
  const heard: number[] = [];
  const putOff: number[] = [];
  const reports = await runAll(
    orders,
    2,
    ({ seed }) => heard.push(seed),
    ({ seed }) => putOff.push(seed),
    run,
  );
  expect(putOff.length).toBeGreaterThan(0);
  expect(max()).toBe(2);
  expect(reports.map(({ verdict }) => verdict)).toEqual(['passed', 'passed', 'passed', 'passed']);
  expect(new Set(heard)).toEqual(new Set([1, 2, 3, 4]));
});

it('does not repeat runs that were already alone', async () => {
  let runs = 0;
  const late = async (): Promise<RunReport> => {
    runs += 1;
    return { verdict: 'not judged' } as RunReport;
  };
  expect(
    await runAll(
      orders.slice(0, 2),
      1,
      () => undefined,
      () => undefined,
      late,
    ),
  ).toHaveLength(2);
  expect(runs).toBe(2);
});
