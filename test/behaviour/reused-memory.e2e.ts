import { rounds } from '@muster/rexi/testing';
import { testFolder } from '@muster/rigs/cleanup';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const program = fileURLToPath(new URL('../fixtures/cluster/keeps-rows.mjs', import.meta.url));

// A node without inline jobs sends rows from where it has read them.
it.each(['inline', 'no inline'])(
  'Rows and values of all sizes stay whole over links that are cut, in a build that overwrites memory when it is returned (%s jobs)',
  async (kind) => {
    const dir = testFolder('muster-memory-');
    // Executors inherit the option.
    const env = { ...process.env, NODE_OPTIONS: '--conditions=@muster/failpoints' };
    const { stdout } = await promisify(execFile)(process.execPath, [program, dir, kind, String(rounds(6))], {
      env,
      timeout: 100_000,
    });
    const { overwrites, rows, resumed } = JSON.parse(stdout) as { overwrites: boolean; rows: number; resumed: number };
    expect(overwrites).toBe(true);
    expect(rows).toBeGreaterThan(1_000);
    expect(resumed).toBeGreaterThan(3);
  },
);
