import { rounds } from '@muster/rexi/testing';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { threads } from '../harness/threads.ts';

const command = fileURLToPath(new URL('../../lib/testkit/bin/muster-sim.js', import.meta.url));
const testBuild = '--conditions=@muster/failpoints';

/** What the command says, and how it ended. */
async function sim(...args: string[]): Promise<{ code: number; out: string }> {
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [testBuild, command, ...threads, ...args], {
      maxBuffer: 2 ** 26,
    });
    return { code: 0, out: stdout };
  } catch (error) {
    const { code = 1, stdout = '' } = error as { code?: number; stdout?: string };
    return { code, out: stdout };
  }
}

const seeds = rounds(80, 20);

// It only computes, and a busy machine may give it a tenth of a processor.
describe('The simulation', { timeout: seeds * 24_000 }, () => {
  it(`keeps every promise over ${seeds} seeds in safety mode and a fifth as many in liveness mode`, async () => {
    const { code, out } = await sim('--seeds', String(seeds));
    // The table, and behind it what failed and how to see it again.
    const table = out.slice(Math.max(0, out.lastIndexOf('seeds  ')));
    expect({ code, table }).toEqual({ code: 0, table });
    expect(out).toMatch(new RegExp(String.raw`^seeds +${seeds + seeds / 5} \(\d+ run twice\)$`, 'm'));
    // The rarest faults need the seeds of the long tier.
    expect(seeds < 400 ? [] : (out.match(/^.*not run.*$/gm) ?? [])).toEqual([]);
  });

  it('replays a seed with some of its faults, by the line that it prints', { tags: 'long' }, async () => {
    const failed = await sim('--seeds', '2', '--mode', 'safety', '--bug', 'window-off-by-one-row');
    expect(failed.code).toBe(1);
    const line = /npm run sim -- (--seed .*--keep .*)/.exec(failed.out)?.[1] ?? '';
    const again = await sim(...line.split(' '));
    expect(again.code).toBe(1);
    expect(again.out).toContain('windowGranted');
  });

  it('has failpoints, and what ships has none, whatever its clock says', async () => {
    const program = `import { chance } from '@muster/rexi'; console.log(chance({ chance: () => true }, 'early-flush', 1))`;
    const asked = async (...options: string[]): Promise<string> => {
      const cwd = fileURLToPath(new URL('..', import.meta.url));
      const words = [...options, '--input-type=module', '--eval', program];
      return (await promisify(execFile)(process.execPath, words, { cwd })).stdout.trim();
    };
    expect([await asked(testBuild), await asked()]).toEqual(['true', 'false']);
  });

  it('refuses a fault and a bug that it does not know', async () => {
    expect((await sim('--faults', 'earthquake')).code).toBe(2);
    expect((await sim('--planted', '--bug', 'none')).code).toBe(2);
    expect((await sim('--seeds', 'many')).code).toBe(2);
  });
});
