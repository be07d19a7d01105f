// The real node of a service under `muster chaos`: where its state is, and two copies of it.
import { prepareInbox } from '@muster/queue';
import { lacksPostgres, newDatabase, sql, startPostgres } from '@muster/rigs/postgres';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, describe, it, vi } from 'vitest';
import { root } from '../harness/root.ts';
import { tillSweeper, type TillSweep } from '../harness/till.ts';

const sweep = tillSweeper();
const sweepWithoutLmdb = tillSweeper('lmdb');
vi.setConfig({ maxConcurrency: 3 });

/** Stands for each server that a service names. */
const realServer = createServer((socket) => {
  connections += 1;
  socket.destroy();
}).listen(0, '127.0.0.1');
let connections = 0;
await once(realServer, 'listening');
const real = `127.0.0.1:${(realServer.address() as AddressInfo).port}`;
afterAll(() => void realServer.close());

const server = lacksPostgres() ? undefined : await startPostgres();
afterAll(() => server?.stop());
const schemasIn = (url: string) => sql({ url }, `select nspname from pg_namespace where nspname like 'muster%'`);

/** A till with a durable actor, whose cluster is the value of this code. */
function tillWith(code: string, ...flags: string[]): TillSweep {
  const text = `import { Cluster } from 'muster';
    const jobs = new URL('jobs.mjs', import.meta.url);
    export const cluster = await ${code};`;
  return { bug: 'state-in-memory', files: { 'cluster.mjs': text }, flags: ['--timeout', '15000', ...flags] };
}

/** The server becomes `worker.mjs`, and this program starts it. */
const behind = (program: string) => ({
  'server.mjs': program,
  'worker.mjs': readFileSync(join(root, 'test/fixtures/till/correct/server.mjs'), 'utf8'),
});
const withDatabase = `Cluster.start(jobs, { database: 'postgres://${real}/till' })`;
const patient = ['--timeout', '60000'];
const oneKill = ['--only', 'before-cast/kill'];

describe.concurrent.each(['1', '2', '3'])('With the seed %s, muster chaos', (seed) => {
  it('names state in memory', async ({ expect }) => {
    const flags = ['--seed', seed, '--timeout', '15000', '--only', 'mid-job/kill'];
    const { output } = await sweep({ bug: 'state-in-memory', flags, stopAt: /Repeat it: / });
    expect(output).toMatch(/no-fault +passed.*kill@transfer +failed.*Points were lost/s);
  });

  it.skipIf(!server)('names a mutex in one process', async ({ expect }) => {
    const flags = ['--seed', seed, '--timeout', '15000', '--copies', '2', '--database', server?.url ?? ''];
    const { code, errors } = await sweep({ bug: 'mutex-in-one-process', flags });
    expect([code, errors]).toEqual([1, expect.stringMatching(/Two receipts have one number.*--copies 2/s)]);
  });
});

describe.concurrent('In a sweep, state', () => {
  it.for([
    ['the default folder', 'Cluster.start(jobs)', ''],
    ['dataDir', `Cluster.start(jobs, { dataDir: 'real' })`, ''],
    ['database', withDatabase, 'Not tried: PostgreSQL'],
    [
      'the second of two clusters',
      `Cluster.start(jobs, { temporary: true }).then(() => Cluster.start(jobs, { dataDir: 'real' }))`,
      '',
    ],
    [
      'the servers of Cluster.local',
      `Cluster.local({ jobs, logs: { kind: 'redis', url: 'redis://${real}' }, snapshots: { kind: 'file', directory: 'real' } })`,
      'Not tried: redis',
    ],
  ] as const)('in %s outlasts a kill, and the real place is not touched', async ([, code, says], { expect }) => {
    const { output, errors, cwd } = await sweep(tillWith(code, '--only', 'before-cast/kill,local-nodes'));
    expect([errors, output]).toEqual(['', expect.stringContaining(says)]);
    expect(output).toMatch(/before-cast\/kill +passed/);
    expect(['real', '.muster/state', '../.muster'].filter((path) => existsSync(join(cwd, path)))).toEqual([]);
    expect(connections).toBe(0);
  });

  it('is filled by a reset that starts the cluster itself', async ({ expect }) => {
    const seed = `import { cluster } from './cluster.mjs';
      await cluster.actors.points('ada').add();
      await cluster.close();`;
    const { files, ...till } = tillWith('Cluster.start(jobs)', '--reset', 'node seed.mjs', '--only', 'no-fault');
    const { cwd } = await sweep({ ...till, files: { ...files, 'seed.mjs': seed } });
    expect(readFileSync(join(cwd, 'data/points'), 'utf8')).toMatch(/^2\n/);
    expect(existsSync(join(cwd, '.muster/state'))).toBe(false);
  });

  it('of muster run is not that of the project', async ({ expect }) => {
    const release = `import { checkpoint, defineRun } from 'muster/engine/jobs';
      export { runs } from 'muster/engine/jobs';
      export const seed = checkpoint(async () => {});
      export const release = defineRun((run) => void run.register('seed'));`;
    const muster = '../node_modules/.bin/muster';
    const reset = `${muster} run release.mjs && ${muster} runs > data/runs`;
    const { files, ...till } = tillWith('Cluster.start(jobs)', '--reset', reset, '--only', 'no-fault', ...patient);
    const { cwd, errors } = await sweep({ ...till, files: { ...files, 'release.mjs': release } });
    expect([errors, existsSync(join(cwd, '.muster/node'))]).toEqual(['', false]);
    expect(readFileSync(join(cwd, 'data/runs'), 'utf8')).toContain('completed');
  });

  it.skipIf(!server)('stays on the server of logs, with a warning, if no lmdb can stand for it', async ({ expect }) => {
    const url = await newDatabase(server ?? { url: '' });
    const till = tillWith(`Cluster.local({ jobs, logs: { kind: 'postgres', url: '${url}' } })`, ...oneKill, ...patient);
    const { output, errors } = await sweepWithoutLmdb(till);
    expect([errors, output]).toEqual(['', expect.stringContaining('the sweep uses the real server of logs')]);
    expect(output).not.toContain('a folder stood');
  });

  it('is lost if each start names a new folder', async ({ expect }) => {
    const { errors } = await sweep(tillWith('Cluster.start(jobs, { dataDir: `real-${process.pid}` })', ...oneKill));
    expect(errors).toContain('Points were lost');
  });

  it('is shared by the processes of a service that names a database', async ({ expect }) => {
    const primary = `import cluster from 'node:cluster';
      if (cluster.isPrimary) for (const _ of [1, 2]) cluster.fork().on('exit', () => process.exit(1));
      else await import('./worker.mjs');`;
    const { files, ...till } = tillWith(withDatabase, ...oneKill);
    const { output, errors } = await sweep({
      ...till,
      files: { ...files, ...behind(primary) },
    });
    expect([errors, output]).toEqual(['', expect.stringContaining('Not tried: the real node')]);
  });

  it.for([
    ['the sweep', withDatabase, 'Give the sweep one with --database URL'],
    ['the service', 'Cluster.start(jobs)', 'Give the service the option database'],
  ] as const)('of two copies needs a PostgreSQL in %s', async ([, code, says], { expect }) => {
    const { errors } = await sweep(tillWith(code, '--copies', '2', '--timeout', '60000'));
    expect(errors).toContain(says);
  });
});

describe.skipIf(!server)('With --database, muster chaos', { concurrent: true }, () => {
  it('passes two correct copies through their faults, and removes its schema', async ({ expect }) => {
    const url = await newDatabase(server ?? { url: '' });
    const only = 'before-cast/kill,before-cast/cut-off,rolling-restart,before-cast/kill-both';
    const till = tillWith(withDatabase, '--copies', '2', '--database', url, '--only', only);
    const { output, errors } = await sweep(till);
    expect(errors).toBe('');
    expect(output).toContain('1 × kill, 1 × cut-off, 1 × rolling-restart, 1 × kill-both');
    expect(output).not.toMatch(/Not tried: (PostgreSQL|two copies|one address)/);
    expect([await schemasIn(url), connections]).toEqual([[], 0]);
  });

  it('runs two copies of a service whose command replaces NODE_OPTIONS', async ({ expect }) => {
    const wrapper = `import { execSync } from 'node:child_process';
      execSync('NODE_OPTIONS= node worker.mjs', { stdio: 'inherit' });`;
    const { files, ...till } = tillWith(withDatabase, '--copies', '2', '--database', server?.url ?? '', ...oneKill);
    const { output, errors } = await sweep({ ...till, files: { ...files, ...behind(wrapper) } });
    expect([errors, output.includes('one address')]).toEqual(['', false]);
  });

  it('runs the jobs that the load adds to an inbox, and leaves the real ones there', async ({ expect }) => {
    const url = await newDatabase(server ?? { url: '' });
    await prepareInbox('billing', { url });
    await sql(
      { url },
      `insert into muster.inbox (id, queue, job, options, args) values ('real', 'billing', 'charge', '', '')`,
    );
    const flags = ['--only', 'no-fault', '--reset', `echo ${url} > data/database`, '--check', 'test -s data/charges'];
    const cluster = tillWith(`Cluster.start(jobs, { database: '${url}', env: ['DATA'] })`);
    const { errors } = await sweep({ ...cluster, bug: 'charges-twice-by-inbox', flags });
    expect([errors, await sql({ url }, `select id from muster.inbox where queue = 'billing'`)]).toEqual([
      '',
      [{ id: 'real' }],
    ]);
  });

  it.for([
    ['runs the jobs that a program outside the sweep adds to an inbox', false],
    ['leaves such jobs to a real queue that reads the inbox', true],
  ] as const)('%s', async ([, hasReader], { expect }) => {
    const url = await newDatabase(server ?? { url: '' });
    const outside = `import { sell as sellInside } from './inside.mjs';
      export async function sell(cluster) {
        const scratch = process.env.MUSTER_CHAOS_DATA;
        delete process.env.MUSTER_CHAOS_DATA;
        await sellInside(cluster).finally(() => (process.env.MUSTER_CHAOS_DATA = scratch));
      }`;
    await prepareInbox('billing', { url });
    if (hasReader)
      await sql({ url }, `insert into muster.queues values ('reader ' || md5('billing') || ' a 9000000000000')`);
    const flags = ['--only', 'no-fault', '--reset', `echo ${url} > data/database`, '--check', 'test -s data/charges'];
    const inside = readFileSync(join(root, 'test/fixtures/till/bugs/charges-twice-by-inbox/sell.mjs'), 'utf8');
    const files = { 'sell.mjs': outside, 'inside.mjs': inside };
    const { errors } = await sweep({ bug: 'charges-twice-by-inbox', files, flags: ['--timeout', '15000', ...flags] });
    expect(errors).toEqual(hasReader ? expect.stringContaining('No job has started') : '');
  });

  it('keeps state in a schema of its own, which also goes after Ctrl-C', async ({ expect }) => {
    const url = await newDatabase(server ?? { url: '' });
    const check = `import pg from 'pg';
      const client = new pg.Client('${url}');
      await client.connect();
      const { rowCount } = await client.query("select from pg_tables where schemaname like 'muster_chaos_%'");
      process.exit(rowCount > 0 ? 0 : 1);`;
    const { files, ...till } = tillWith(withDatabase, '--database', url);
    const { output, errors } = await sweep({
      ...till,
      files: { ...files, 'check.mjs': check },
      stopAt: /leaks +passed/,
    });
    expect(errors).toContain('The sweep was interrupted.');
    expect(output).toMatch(/Please wait .* the schemas muster_chaos_/);
    expect(await schemasIn(url)).toEqual([]);
  });
});
