import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import type { NodeOptions } from '../harness/lab.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const linked = join(lab.dir, 'linked');
mkdirSync(linked);
writeFileSync(join(linked, 'precious'), '');

/** Root may remove anything, unless it gives that right up. */
const asOwner: NonNullable<NodeOptions['within']> = (command, words) =>
  process.getuid?.() === 0
    ? ['setpriv', ['--bounding-set=-dac_override', '--inh-caps=-dac_override', command, ...words]]
    : [command, [...words]];
const options = { jobs: jobsFile('leaves-files.mjs'), within: asOwner };

async function unpackedAt(id: string) {
  const node = await lab.node(id, options);
  const cluster = await lab.cluster([node.address]);
  const left = (await cluster.call('unpack', { linked })) as { pid: number; dir: string };
  await cluster.close();
  return { node, ...left };
}

describe('Read-only folders that a job has left are removed, and not what its links lead to,', () => {
  it('when its executor ends', async () => {
    const { pid, dir } = await unpackedAt('a');
    process.kill(pid, 'SIGKILL');
    await until('its directory is gone', () => !existsSync(dir));
    expect(readdirSync(linked)).toEqual(['precious']);
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)('when its node ends by %s', async (signal) => {
    const { node, dir } = await unpackedAt(signal.toLowerCase());
    node.signal(signal);
    await until('the directory of all executors is gone', () => !existsSync(dirname(dir)));
    expect([readdirSync(linked), node.errors]).toEqual([['precious'], expect.not.stringContaining('EACCES')]);
  });

  it('when Cluster.local closes, also in the temporary data directory of its node', async () => {
    const program = `import { Cluster } from 'muster';
      const [jobs, linked] = process.argv.slice(1);
      const cluster = await Cluster.local({ jobs, nodes: 1, spares: 0, temporary: true });
      console.log((await cluster.call('unpack', { linked, isKept: true })).tree);
      await cluster.close();`;
    const command = asOwner(process.execPath, ['--input-type=module', '-e', program, options.jobs, linked]);
    const { stdout } = await promisify(execFile)(...command, { env: lab.env, cwd: dirname(options.jobs) });
    expect(stdout).toContain(lab.temporary);
    expect([readdirSync(lab.temporary), readdirSync(linked)]).toEqual([[], ['precious']]);
  });

  it('when a node starts whose predecessor was killed with its reaper', async () => {
    const { node, dir } = await unpackedAt('b');
    const reaper = node.reaper ?? Number.NaN;
    process.kill(reaper, 'SIGSTOP');
    node.signal('SIGKILL');
    process.kill(reaper, 'SIGKILL');
    await node.ended;
    expect(existsSync(dir)).toBe(true);
    await lab.node('b', options);
    expect([existsSync(dirname(dir)), readdirSync(linked)]).toEqual([false, ['precious']]);
  });
});
