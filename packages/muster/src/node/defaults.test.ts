import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { withDefaults } from './defaults.ts';

it('Jobs work behind the link of their module, if that leads to the directory of the node', () => {
  const dir = mkdtempSync(join(tmpdir(), 'muster-defaults-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  symlinkSync(process.cwd(), join(dir, 'current'), 'junction');
  symlinkSync(dir, join(dir, 'other'), 'junction');
  const directoryFor = (jobs: string) => withDefaults({ id: 'a', jobs: join(dir, jobs) } as never).pool?.directory;
  expect(directoryFor('current/dist/jobs.js')).toBe(join(dir, 'current'));
  expect(directoryFor('other/jobs.js')).toBe('.');
});
