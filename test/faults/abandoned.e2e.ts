import { testFolder } from '@muster/rigs/cleanup';
import { spawn } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'muster';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());
afterEach(() => until('the nodes have removed their files', () => readdirSync(lab.temporary).length === 0, 60_000));

/** Resolves with the first line of the service, which may still run then. */
async function run(how: string): Promise<unknown> {
  const script = fileURLToPath(new URL('../fixtures/cluster/abandoning.mjs', import.meta.url));
  const words = [script, how, join(lab.dir, how)];
  const { stdout } = spawn(process.execPath, words, { env: lab.env, stdio: ['ignore', 'pipe', 'inherit'] });
  for await (const line of createInterface(stdout)) return JSON.parse(line);
  throw new Error('The service has failed.');
}

it('The next run of a service waits for the last snapshots of one that is still closing its local cluster', async () => {
  expect([await run('closing'), await run('closing')]).toEqual([1, 2]);
});

it('The mark of a killed node is not waited for, although another process has its PID, as in a restarted container', async () => {
  const snapshots = { kind: 'file', directory: join(lab.dir, 'restarted') };
  const left = testFolder('muster-local-');
  writeFileSync(join(left, 'snapshots.json'), JSON.stringify(snapshots));
  writeFileSync(join(left, `ending-${process.pid}-1`), '');
  const jobs = new URL('../fixtures/jobs/abandoned.mjs', import.meta.url);
  await using cluster = await Cluster.local({ jobs, snapshots, logs: { kind: 'memory' }, nodes: 1, spares: 0 });
  expect(cluster.nodes()).toHaveLength(1);
});

describe('If a service ends without closing its local cluster', () => {
  it('its next run waits for the last snapshots, also with another data directory', async () => {
    expect([await run('count'), await run('count')]).toEqual([1, 2]);
  });

  it('a queued job is interrupted, although the node with its queue could end sooner', async () => {
    const id = (await run('queue')) as string;
    const jobs = new URL('../fixtures/jobs/abandoned.mjs', import.meta.url);
    await using cluster = await Cluster.local({ jobs, dataDir: join(lab.dir, 'queue'), spares: 0 });
    expect((await cluster.queue('q').get(id))?.attempts[0]).toMatchObject({ node: 'n1', outcome: 'interrupted' });
  });
});
