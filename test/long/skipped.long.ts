import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { root } from '../harness/root.ts';

const harness = (file: string): string => JSON.stringify(join(root, 'test/harness', file));

/** Runs a file that has one passing test and this line, with the project's report. */
function runWith(line: string, env: NodeJS.ProcessEnv, ...options: string[]): SpawnSyncReturns<string> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-skipped-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(
    join(dir, 'vitest.config.mjs'),
    `import { Report } from ${harness('report.ts')};
    const setupFiles = [${harness('empty-tables.ts')}, ${harness('assertions.ts')}];
    export default { test: { globals: true, setupFiles, reporters: ['default', new Report('${dir}/times.txt')] } };`,
  );
  writeFileSync(
    join(dir, 'one.test.mjs'),
    `import { skipsFor } from ${harness('skips.ts')};
    it('passes', () => expect(1).toBe(1));
    ${line}`,
  );
  const words = [join(root, 'node_modules/vitest/vitest.mjs'), 'run', ...options];
  return spawnSync(process.execPath, words, { cwd: dir, env: { NO_COLOR: '1', ...env }, encoding: 'utf8' });
}

describe('In CI, a run', () => {
  it('passes if nothing is left out', () => {
    expect(runWith('', { CI: 'true' }).status).toBe(0);
  });

  it.each([
    ['a test is skipped', `it.skipIf(true)('left out', () => {});`],
    ['a test skips itself', `it('left out', ({ skip }) => skip());`],
    ['a group is skipped', `describe.skipIf(true)('left out', () => it('passes', () => {}));`],
    ['a test is still to do', `it['todo']('left out');`],
    ['a group is still to do', `describe['todo']('left out');`],
    ['a test is not even declared for lack of something', `skipsFor('It is left out.');`],
  ])('fails, and says why, if %s', (_, line) => {
    expect(runWith(line, { CI: 'true' })).toMatchObject({ status: 1, stdout: expect.stringContaining('left out') });
  });

  it.each([
    ['a test is tried again', `let n = 0; it('is flaky', { retry: 1 }, () => expect(++n).toBe(2));`, 'is flaky'],
    ['a test is meant to fail', `it.fails('is wrong', () => expect(1).toBe(2));`, 'is wrong'],
    ['a table of tests is empty', `it.each([])('never runs', () => {});`, 'has no rows'],
    ['a table of concurrent tests is empty', `it.concurrent.for([])('never runs', () => {});`, 'has no rows'],
    ['a table of groups is empty', `describe.for([])('never runs', () => {});`, 'has no rows'],
  ])('fails, and says why, if %s', (_, line, says) => {
    expect(runWith(line, { CI: 'true' })).toMatchObject({ status: 1, stderr: expect.stringContaining(says) });
  });
});

it.each([
  ['in a catch', `it('is idle', () => { try {} catch { expect(1).toBe(2); } });`],
  ['in an empty loop', `it('is idle', () => { for (const one of []) expect(one).toBe(2); });`],
  ['that only waits for a callback to return', `it('is idle', () => vi.waitFor(() => false));`],
])('A test fails if no assertion runs, as one %s', (_, line) => {
  expect(runWith(line, {})).toMatchObject({ status: 1, stderr: expect.stringContaining('No assertion has run') });
});

it('A run with a filter fails only if no name fits', () => {
  expect(['passes', 'renamed'].map((name) => runWith('', {}, '-t', name).status)).toEqual([0, 1]);
});

it('Outside CI, a run with a skipped test passes, and says how to run it', () => {
  const { status, stdout } = runWith(`it.skipIf(skipsFor('Install tea.'))('brews', () => {});`, {});
  expect(stdout).toMatch(/Skipped:\n.*one\.test\.mjs: brews\n+To run everything:\n +Install tea\./);
  expect(status).toBe(0);
});
