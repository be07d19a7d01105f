import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { root } from '../harness/root.ts';

// systems.long.ts runs the same checks on macOS and Windows.
it('Trees of processes are listed, measured and killed', async () => {
  const check = join(root, 'test/fixtures/processes/check.mjs');
  const { stdout } = await promisify(execFile)(process.execPath, [check]).catch((error: { stdout: string }) => error);
  expect(stdout).not.toContain('FAILED');
  expect(stdout).toMatch(/^ok A node locks/m);
}, 300_000);
