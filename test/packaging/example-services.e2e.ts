import type { Child } from '@muster/testkit/chaos';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { freePort } from '@muster/rigs/servers';
import { examplesIn } from '../harness/examples.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());
const { copies, start, compile } = examplesIn(lab);

/** Starts a service of an example. Returns a function that asks it and resolves with the body. */
async function service(project: string, env: NodeJS.ProcessEnv = {}) {
  const port = String(await freePort());
  const program = start(project, { PORT: port, ...env });
  await until(`${project} listens`, () => program.output.includes(port), 30_000);
  const ask = async (path: string, method = 'GET', body?: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}${path}`, { method, ...(body !== undefined && { body }) })).text();
  return { ask, program };
}

async function end(program: Child, errors: unknown = ''): Promise<void> {
  program.signal('SIGTERM');
  const { code } = await within('the service has ended', 25_000, program.ended);
  // A busy machine may start a queue so slowly that its node warns.
  expect([program.errors.replaceAll(/.*a queue cannot be reached.*\n/g, ''), code]).toEqual([errors, 0]);
}

const rowsOf = (body: string) =>
  body
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { time: string; node: string; line: string });

describe('The example log-search', () => {
  it('finds the lines of two nodes in order of time', async () => {
    const { ask, program } = await service('log-search');
    const errors = rowsOf(await ask('/search?q=error'));
    expect(errors.map(({ node }) => node)).toEqual(['n1', 'n2', 'n2', 'n1']);
    expect(errors.map(({ time }) => time)).toEqual(errors.map(({ time }) => time).sort());
    expect(rowsOf(await ask('/search?q=shop&since=2026-03-02&limit=1'))).toEqual([
      { time: '2026-03-02T07:59:58.120Z', node: 'n1', line: 'info shop started, version 4.2.1' },
    ]);
    await end(program);
  });

  it('searches the folders that LOGS names on nodes of their own', async () => {
    const jobs = join(copies, 'log-search/jobs.js');
    const web = async (name: string, samples: string): Promise<string> => {
      const file = join(lab.dir, `${name}.env`);
      writeFileSync(file, `LOGS=${join(copies, 'log-search/logs', samples)}\n`);
      const { address } = await lab.node(name, { jobs, args: ['--env-file', file] });
      return address;
    };
    const addresses = await Promise.all([web('web-1', 'n1'), web('web-2', 'n2')]);
    const { ask, program } = await service('log-search', { NODES: addresses.join(',') });
    expect(rowsOf(await ask('/search?q=started')).map(({ node }) => node)).toEqual([
      'web-1',
      'web-2',
      'web-1',
      'web-2',
    ]);
    await end(program);
  });
});

describe('The example uploads', () => {
  it(
    'archives an accepted upload, although its attempts fail and the service is killed',
    { tags: 'long' },
    async () => {
      expect(compile('uploads')).toBe('');
      const folder = join(copies, 'uploads');
      writeFileSync(join(folder, 'OFFLINE'), '');
      const first = await service('uploads');
      const { id } = JSON.parse(await first.ask('/uploads?customer=ada', 'POST', 'a letter')) as { id: string };
      const hasFailed = async (): Promise<boolean> => /"delayed".*offline/.test(await first.ask(`/uploads/${id}`));
      await until('an attempt has failed', hasFailed, 60_000);
      first.program.signal('SIGKILL');
      await first.program.ended;

      const { ask, program } = await service('uploads');
      const following = ask(`/uploads/${id}/progress`);
      rmSync(join(folder, 'OFFLINE'));
      expect(await following).toMatch(/"running","progress":{"percent":\d+}[^]*"completed".*offline.*\n$/);
      expect(gunzipSync(readFileSync(join(folder, `archive/${id}.gz`))).toString()).toBe('a letter');

      const empty = JSON.parse(await ask('/uploads', 'POST', '')) as { id: string };
      expect(await ask(`/uploads/${empty.id}/progress`)).toMatch(/"failed","errors":\["The upload is empty."\]}\n$/);
      expect(await ask('/uploads/nothing/progress')).toContain('never added');
      expect(JSON.parse(await ask('/uploads'))).toMatchObject({ failed: 1, schedules: [{ name: 'nightly' }] });
      await end(program, expect.stringMatching(/^{.*The upload is empty.*failed for good"}\n$/));
    },
  );
});

const isSnapshot = (name: string): boolean => name.endsWith('.snapshot');

describe('The example counter', () => {
  it('counts, and continues on the other node when its node has died', { tags: 'long' }, async () => {
    expect(compile('counter')).toBe('');
    const snapshots = join(lab.dir, 'snapshots');
    const args = ['--snapshots', snapshots];
    const nodes = await lab.nodes(['a', 'b'], { jobs: join(copies, 'counter/dist/jobs.js'), args });
    const { ask, program } = await service('counter', {
      MUSTER_SECRET_FILE: lab.secretFile,
      MUSTER_NODES: nodes.map(({ address }) => address).join(','),
    });
    const [, id] = /^1 on node (.)\n$/.exec(await ask('/home', 'POST')) ?? [];
    await until('a snapshot is kept', () => existsSync(snapshots) && readdirSync(snapshots).some(isSnapshot));
    nodes[id === 'a' ? 0 : 1]?.signal('SIGKILL');
    const other = id === 'a' ? 'b' : 'a';
    await until('the other node has the counter', async () => (await ask('/home')) === `1 on node ${other}\n`, 30_000);
    expect(await ask('/home', 'POST')).toBe(`2 on node ${other}\n`);
    await end(program);
    // The guardian waits until the lease of the dead node must have expired.
    await until('the guardian has gone', () => guardiansIn(lab).length === 0, 15_000);
  });
});
