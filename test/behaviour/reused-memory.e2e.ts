import { rounds } from '@muster/rexi/testing';
import { testFolder } from '@muster/rigs/cleanup';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from 'muster';
import { expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';

/** Runs a fixture in the build that overwrites memory, which executors inherit. Returns what it has printed. */
async function withSpoiling<Said>(fixture: string, ...args: string[]): Promise<Said> {
  const program = fileURLToPath(new URL(`../fixtures/cluster/${fixture}`, import.meta.url));
  const env = { ...process.env, NODE_OPTIONS: '--conditions=@muster/failpoints' };
  const all = [program, testFolder('muster-memory-'), ...args];
  const { stdout } = await promisify(execFile)(process.execPath, all, { env, timeout: 100_000 });
  return JSON.parse(stdout) as Said;
}

// A node without inline jobs sends rows from where it has read them.
it.each(['inline', 'no inline'])(
  'Rows and values of all sizes stay whole over links that are cut, in a build that overwrites memory when it is returned (%s jobs)',
  { tags: 'long' },
  async (kind) => {
    type Said = { overwrites: boolean; rows: number; resumed: number };
    const { overwrites, rows, resumed } = await withSpoiling<Said>('keeps-rows.mjs', kind, String(rounds(6)));
    expect(overwrites).toBe(true);
    expect(rows).toBeGreaterThan(1_000);
    expect(resumed).toBeGreaterThan(3);
  },
);

it.each(['over a link that is cut', 'within one process'])(
  'Large arguments, results and rows stay whole through a long mixed life %s, in memory that is used again',
  async (kind) => {
    type Said = { reused: number; fresh: number };
    const { reused, fresh } = await withSpoiling<Said>('keeps-values.mjs', kind, String(rounds(20)));
    expect(reused).toBeGreaterThan(fresh);
  },
);

it('Large arguments last through all steps of a request for groups', async () => {
  const shards = [0, 1].map((id) => ({ id, nodes: ['n1'] }));
  await using cluster = await Cluster.start(jobsFile('groups.mjs'), { shards, temporary: true });
  const args = { customers: 3_000, padding: new Uint8Array(70_000) };
  expect(await cluster.groups('wide', args).toArray()).toHaveLength(args.customers);
});
