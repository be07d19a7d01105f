import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from 'muster';
import { expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';

const script = fileURLToPath(new URL('../fixtures/cluster/counted-calls.mjs', import.meta.url));
const mebi = 2 ** 20;
const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? NaN;

// At a few hundred jobs a second this code stays cold, so each call costs time. Before you raise a bound, look for work that a job does not need.
it.each([
  [600, 0],
  [620, 2],
])(
  'A service calls at most %i of its functions for each job that computes for %i ms',
  async (bound, ms) => {
    // On one processor, so that jobs wait for it on any machine.
    const [, processor = ''] = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
    const command = ['-c', processor, process.execPath, script, String(ms), String(bound)];
    const { stdout } = await promisify(execFile)('taskset', command);
    expect(Number(stdout)).toBeLessThanOrEqual(bound);
    expect(Number(stdout), 'The count misses files, or the bound can be lowered.').toBeGreaterThan(bound / 2);
  },
  120_000,
);

it('An executor frees the large arguments of earlier jobs without other garbage, and its jobs see no collector', async () => {
  await using cluster = await Cluster.local({ jobs: jobsFile('short.mjs'), nodes: 1, executors: 1 });
  const seen: NodeJS.MemoryUsage[] = [];
  while (seen.length < 100) seen.push((await cluster.call('memory', new Uint8Array(mebi))) as NodeJS.MemoryUsage);
  const growth = seen.slice(1).map(({ heapUsed }, at) => heapUsed - (seen[at]?.heapUsed ?? 0));
  expect(median(growth)).toBeLessThan(mebi / 4);
  expect(median(seen.map(({ arrayBuffers }) => arrayBuffers))).toBeLessThan(12 * mebi);
  expect(await cluster.call('seesCollector')).toBe(false);
});
