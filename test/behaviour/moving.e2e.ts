// What a service meets when it moves from `Cluster.start` to nodes. test/long/whole-way.long.ts goes the whole way.
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { Cluster } from 'muster';
import { mkdtempSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { muster } from '../harness/command.ts';
import { installMuster } from '../harness/installed.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
installMuster(lab.dir);
afterAll(() => lab.close());

const functions = `
  import { job } from 'muster/jobs';
  import { queue } from 'muster/queue';
  import { appendFileSync } from 'node:fs';
  export const mails = queue();
  export const directory = () => process.cwd();
  export const missing = () => { throw Object.assign(new Error('No such invoice.'), { status: 404 }); };
  export const leaks = () => (setInterval(() => {}, 1_000), process.pid);
  export const crash = (file) => { appendFileSync(file, 'x'); process.exit(1); };
  export const repeatable = job({ idempotent: true, run: crash });
  export const parent = (file, ctx) => ctx.cluster.call('crash', file).catch(({ code }) => code);`;

const counter = `
  import { actor } from 'muster/jobs';
  export const counter = actor({
    init: () => ({ count: 0 }),
    snapshot: (state) => state,
    restore: (_key, state) => state,
    handlers: { add: async (state) => (state.count += 1) },
  });`;

/** The jobs module of a new project. */
function projectWith(source: string): string {
  const project = mkdtempSync(join(lab.dir, 'project-'));
  writeFileSync(join(project, 'package.json'), '{}');
  writeFileSync(join(project, 'jobs.mjs'), source);
  return join(project, 'jobs.mjs');
}

function addWith(cluster: Cluster): Promise<unknown> {
  return cluster
    .actor('counter', 'ada')
    .call('add')
    .finally(() => cluster.close());
}

async function stop(node: Worker): Promise<void> {
  node.signal('SIGTERM');
  await node.ended;
}

describe('On two nodes, as with Cluster.start,', { timeout: 120_000 }, () => {
  let addresses: string[] = [];
  let cluster: Cluster;
  beforeAll(async () => {
    const peers = join(lab.dir, 'peers');
    writeFileSync(peers, '');
    // At the end, each would wait for the other to take the queue's log.
    const args = ['--peers', `file:${peers}`, '--set', 'drain=1000'];
    addresses = (await lab.nodes(['a', 'b'], { jobs: projectWith(functions), args, isStrict: false })).map(
      ({ address }) => address,
    );
    writeFileSync(peers, addresses.join('\n'));
    cluster = await lab.cluster(addresses);
  }, 120_000);

  async function runsOf(run: (file: string) => Promise<unknown>): Promise<[number, unknown]> {
    const file = join(lab.beat(), 'runs');
    const code = await run(file).catch((error: { code: string }) => error.code);
    return [readFileSync(file, 'utf8').length, code];
  }

  it('jobs work in the directory of the node, keep what they leave running, and keep their HTTP status', async () => {
    expect(await cluster.call('directory')).toBe(realpathSync('.'));
    const pid = await cluster.call('leaks', undefined, { node: 'a' });
    expect(await cluster.call('leaks', undefined, { node: 'a' })).toBe(pid);
    expect(await failureOf(cluster.call('missing'))).toMatchObject({ status: 404 });
  });

  it('a job that crashes runs once, unless it is idempotent', async () => {
    expect(await runsOf((file) => cluster.call('crash', file))).toEqual([1, 'executor_lost']);
    expect(await runsOf((file) => cluster.call('repeatable', file))).toEqual([2, 'executor_lost']);
    expect(await runsOf((file) => cluster.call('repeatable', file, { node: 'a' }))).toEqual([2, 'executor_lost']);
    const asked = await lab.cluster(addresses, { defaults: 'start' });
    expect(await runsOf((file) => asked.call('crash', file))).toEqual([1, 'executor_lost']);
  });

  it('so does the child of a queued job', async () => {
    const queued = async (file: string) => (await cluster.queue('mails').add('parent', file)).result();
    expect(await runsOf(queued)).toEqual([1, 'executor_lost']);
  });
});

describe('A node', { timeout: 120_000 }, () => {
  it(
    'works off its queue with TLS although its certificate lacks the address where it listens',
    { tags: 'long' },
    async () => {
      const dir = join(lab.dir, 'certs');
      await muster('certs', dir, '--node', 'tls=localhost', '--coordinator', 'coordinator');
      const [ca, cert, key] = [join(dir, 'ca.pem'), join(dir, 'coordinator.pem'), join(dir, 'coordinator.key')];
      const args = ['--peers', 'none', '--tls-ca', ca, '--runner-cert', cert, '--runner-key', key];
      args.push('--tls-cert', join(dir, 'tls.pem'), '--tls-key', join(dir, 'tls.key'));
      const node = await lab.node('tls', { jobs: projectWith(functions), args });
      const cluster = await lab.cluster([`wss://localhost:${node.port}`], { tls: { ca, cert, key } });
      const job = await cluster.queue('mails').add('directory');
      expect(await job.result()).toBeTypeOf('string');
      await cluster.close();
      await stop(node);
    },
  );

  it.skipIf(lacksPostgres())(
    'names what a service has left, and the steps that it names take that along',
    { tags: 'long' },
    async () => {
      const database = await startPostgres();
      onTestFinished(() => database.stop());
      const jobs = projectWith(counter);
      const folder = join(realpathSync(jobs), '..', '.muster', 'state');
      expect(await addWith(await Cluster.start(jobs, { dataDir: folder }))).toBe(1);

      const first = await lab.node('first', { jobs });
      await until('it names the folder', () => first.errors.includes(`muster actors move ${folder}`));
      await stop(first);
      const refused = lab.launch('refused', { jobs, args: ['--logs', database.url] });
      expect([(await refused.ended).code, refused.errors]).toEqual([2, expect.stringContaining(`move ${folder}`)]);
      expect((await muster('actors', 'move', folder, database.url)).output).toContain('Moved 1 snapshot');

      const without = await lab.node('without', { jobs });
      await until('it names the move', () => without.errors.includes('was moved to a database'));
      await stop(without);

      const args = ['--logs', database.url];
      const second = await lab.node('second', { jobs, args });
      expect(await addWith(await lab.cluster([second.address]))).toBe(2);
      expect(second.errors).not.toMatch(/does not use|a copy of a service/);

      const start = (): Promise<Cluster> => Cluster.start(jobs, { database: database.url });
      await expect(start()).rejects.toMatchObject({ code: 'bad_options', text: expect.stringContaining('Nodes run') });
      await stop(second);
      await using copy = await start();
      expect(await copy.actor('counter', 'ada').call('add')).toBe(3);
      const late = lab.launch('late', { jobs, args });
      expect([(await late.ended).code, late.errors]).toEqual([2, expect.stringContaining('Stop all copies')]);
    },
  );
});
