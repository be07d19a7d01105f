import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from 'muster';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());
afterEach(() => until('the nodes have removed their files', () => readdirSync(lab.temporary).length === 0, 60_000));

async function run(how: string): Promise<unknown> {
  const script = fileURLToPath(new URL('../fixtures/cluster/abandoning.mjs', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [script, how, join(lab.dir, how)], { env: lab.env });
  return JSON.parse(stdout);
}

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
