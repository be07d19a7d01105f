import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { threads } from '../harness/threads.ts';

const command = fileURLToPath(new URL('../../lib/testkit/bin/muster-sim.js', import.meta.url));

describe('The checker of the simulation', () => {
  // It only computes, and a busy machine may give it a tenth of a processor.
  it('catches every planted bug', { timeout: 1_200_000 }, async () => {
    const words = ['--conditions=@muster/failpoints', command, '--planted', ...threads];
    // A bug that nobody caught makes the command fail, and the error then has what it printed.
    const { stdout } = await promisify(execFile)(process.execPath, words, { maxBuffer: 2 ** 26 });
    const [, caught, planted] = /(\d+) of (\d+) planted bugs caught/.exec(stdout) ?? [];
    expect(caught, stdout).toBe(planted);
    expect(Number(planted), stdout).toBeGreaterThan(0);
  });
});
