// The programs of the guides that take seconds, most of them for nodes of their own. What they show is also tested in the shorter tiers.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { shownPrograms, isSlow, Printed, root } from '../harness/pages.ts';
import { expectPrints, readerIn } from '../harness/prints.ts';
import { failureOf, until, within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const printed = new Printed(join(lab.dir, 'pages'));
beforeAll(() => void printed.compile(), 300_000);
afterAll(() => lab.close());
const { start, outputOf } = readerIn(lab, printed);

describe('A program of a guide prints what the guide says', () => {
  for (const shown of shownPrograms().filter(isSlow))
    it(`${shown.page}: ${shown.file}`, () => expectPrints(lab, printed, shown));
});

describe('The program in', () => {
  it('the guide to monitoring exports the metrics of a cluster through OpenTelemetry', async () => {
    const output = await outputOf('docs/guides/monitor-a-cluster.md', 'telemetry.ts');
    expect(output.join('\n')).toMatch(/name: 'muster.requests.ended'/);
  });

  it('the guide to jobs checks arguments', async () => {
    const { address } = await lab.node('images', { jobs: printed.path('docs/guides/write-a-job.md', 'images.ts') });
    const cluster = await lab.cluster([address]);
    expect(await cluster.call('resize', { image: 'cat.png', width: 64 })).toMatchObject({ on: 'images' });
    const { code, message } = await failureOf(cluster.call('resize', { image: 'cat.png', width: -1 }));
    expect([code, message]).toEqual(['invalid_args', expect.stringContaining('width')]);
    await cluster.close();
  });

  it('the guide to services streams its rows, and ends by itself on SIGTERM', async () => {
    const port = await freePort();
    const service = start([printed.path('docs/guides/http.md', 'service.ts')], { PORT: String(port) });
    const ask = (): Promise<Response | undefined> =>
      fetch(`http://127.0.0.1:${port}/cities?q=Ber`).catch(() => undefined);
    const answer = await until('the service answers', ask);
    expect((await answer.text()).trim().split('\n')).toEqual([
      '{"name":"Bergamo"}',
      '{"name":"Berlin"}',
      '{"name":"Bern"}',
    ]);
    service.signal('SIGTERM');
    expect((await within('the service has ended', 25_000, service.ended)).code).toBe(0);
  });

  it.skipIf(lacksPostgres())('the guide to transactions adds a job that runs after the commit', async () => {
    const server = await startPostgres();
    onTestFinished(() => server.stop());
    const caller = printed.path('docs/guides/queue-transactions.md', 'caller.js');
    writeFileSync(
      caller,
      `import pg from 'pg';
      import { cluster, signUp } from './service.js';
      const client = new pg.Client(process.env.DATABASE_URL);
      await client.connect();
      await client.query('begin');
      const job = await signUp('ada', client);
      await client.query('commit');
      console.log(await job.result());
      await Promise.all([client.end(), cluster.close()]);`,
    );
    const service = start([caller], { DATABASE_URL: server.url });
    const { code } = await within('the service has ended', 110_000, service.ended);
    expect([code, service.output], service.errors).toEqual([0, 'Welcome, ada\n']);
  });

  it('the guide to nodes that dial has a service that such a node reaches', async () => {
    const port = await freePort();
    const jobs = printed.path('packages/muster/README.md', 'jobs.mjs');
    await lab.node('edge-1', { jobs, args: ['--dial', `127.0.0.1:${port}`] });
    expect(await outputOf('docs/guides/nodes-that-dial.md', 'service.ts', `127.0.0.1:${port}`)).toEqual([
      "[ 'edge-1' ]",
    ]);
  });

  it('the guide beyond one machine talks to a node over TLS', async () => {
    const main = join(root, 'lib/cli/bin/muster.js');
    const holders = ['--node', 'tls', '--coordinator', 'coordinator'];
    expect(spawnSync(process.execPath, [main, 'certs', join(lab.dir, 'certs'), ...holders]).status).toBe(0);
    const [ca, cert, key] = ['ca.pem', 'tls.pem', 'tls.key'].map((name) => join(lab.dir, 'certs', name)) as [
      string,
      string,
      string,
    ];
    const args = ['--defaults', 'start', '--tls-ca', ca, '--tls-cert', cert, '--tls-key', key];
    const { address } = await lab.node('tls', { jobs: printed.path('packages/muster/README.md', 'jobs.mjs'), args });
    expect(address).toMatch(/^wss:/);
    expect(await outputOf('docs/guides/beyond-one-machine.md', 'main.ts', address)).toEqual(['3']);
  });

  it('the guide to writing a connector has one that passes the suite', async () => {
    const page = 'docs/reference/extending.md';
    const report = start([printed.path(page, 'bucket.test.mjs')]);
    const { code } = await within('the suite of the guide has ended', 110_000, report.ended);
    const failures = report.output.split('\n').filter((line) => /not ok|^ *(error|code|actual|expected):/.test(line));
    expect([code, failures]).toEqual([0, []]);
    expect(report.output).toContain('bucketConnector is a connector');
    expect(report.output).toContain('works in a storage engine');
  });
});
