import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Cluster, connect, startNode } from 'muster';
import { afterAll, expect, it, vi } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

const script = fileURLToPath(new URL('../fixtures/cluster/hosted.mjs', import.meta.url));

/** The first line that Node prints with these arguments. */
async function lineOf(...words: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'], env: lab.env });
  const ended = once(child, 'close');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const { value = '' } = (await lines.next()) as { readonly value?: string };
  // It would wait for a change.
  if (words.includes('--watch')) child.kill();
  await ended;
  return value;
}

it('Under node --watch, a service starts an object server and a node with a queue', { tags: 'long' }, async () => {
  expect(await lineOf('--watch', '--watch-preserve-output', script, 'watched')).toBe('"ok"');
});

it('Nodes in the workers of node:cluster share neither an address nor a data directory', { tags: 'long' }, async () => {
  const [first, second, third] = JSON.parse(await lineOf(script, 'clustered')) as string[];
  expect([first, second]).toEqual([expect.stringMatching(/^ws:/), expect.stringMatching(/^ws:/)]);
  expect(first).not.toBe(second);
  expect(third).toBe('bad_options');
});

it(
  'A node with relative paths keeps its data, and starts executors, after its service has changed directory',
  { tags: 'long' },
  async () => {
    expect(JSON.parse(await lineOf(script, 'moving'))).toEqual({ sums: [1, 2], strays: [] });
  },
);

it(
  'A node starts and reloads although its service is blocked for longer than the lease meanwhile',
  { tags: 'long' },
  async () => {
    expect(JSON.parse(await lineOf(script, 'blocked'))).toEqual({ loads: 4, jobs: ['echo'] });
  },
);

it('A jobs module cannot start nodes for itself, while it loads or later, but a job can', async () => {
  const jobs = new URL('../fixtures/jobs/starts-itself.mjs', import.meta.url);
  await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0 });
  const refused = ['Cluster.local', 'startNode'].map((name) => expect.stringContaining(`calls ${name} outside a job`));
  expect(await cluster.call('attempts')).toEqual({ loading: refused, later: refused, job: 'started' });
});

it('A closing node listens until its last snapshots are stored, so that a new service does not start its actors elsewhere', async () => {
  const [jobs, secret] = [new URL('../fixtures/jobs/saves-slowly.mjs', import.meta.url).href, 'x'.repeat(32)];
  const [dataDir, key] = [join(lab.dir, 'closing'), join(lab.dir, 'snapshot')];
  const options = { id: 'a', jobs, secret, dataDir, listen: 'ws://127.0.0.1:0', pool: { spares: 0 } };
  const node = await startNode({ ...options, constants: { kill: 60_000 } });
  await using service = await connect({ nodes: [node.address], secret, constants: { connect: 30_000 } });
  await service.actor('gated', key).call('look');
  const closed = node.close();
  const listens = async (): Promise<boolean> => {
    const socket = createConnection(Number(new URL(node.address).port), '127.0.0.1');
    return once(socket, 'connect').then(
      () => (socket.destroy(), true),
      () => false,
    );
  };
  await until('the snapshot has begun', () => existsSync(`${key}.begun`), 30_000);
  const before = await listens();
  writeFileSync(`${key}.go`, '');
  await closed;
  expect([before, await listens()]).toEqual([true, false]);
});

it('Of nodes that start together on one data directory, exactly one runs', async () => {
  const jobs = new URL('../fixtures/jobs/saves-slowly.mjs', import.meta.url).href;
  const options = { id: 'a', jobs, secret: 'x'.repeat(32), listen: 'ws://127.0.0.1:0', pool: { spares: 0 } };
  const all = await Promise.allSettled([1, 2, 3].map(() => startNode({ ...options, dataDir: join(lab.dir, 'twins') })));
  const ends = await Promise.all(
    all.map(async (one) => (one.status === 'fulfilled' ? one.value.close().then(() => 'ran') : String(one.reason))),
  );
  const refused = expect.stringContaining('is used by the running node');
  expect(ends.toSorted()).toEqual([refused, refused, 'ran']);
});

it('startNode takes its options as they are when it is called', async () => {
  const jobs = fileURLToPath(new URL('../fixtures/cluster/jobs.mjs', import.meta.url));
  const options = {
    id: 'first',
    jobs,
    secret: lab.secret,
    dataDir: join(lab.dir, 'first'),
    listen: 'ws://127.0.0.1:0',
  };
  const starting = startNode(options);
  options.id = 'second';
  const node = await starting;
  await node.close();
  expect(node.id).toBe('first');
});

it('Wrong snapshots or constants of a local cluster are named as such', async () => {
  await expect(Cluster.local({ jobs: script, constants: { drain: -1 } })).rejects.toThrow(/^The constant "drain"/);
  const jobs = new URL('../fixtures/jobs/saves-slowly.mjs', import.meta.url);
  await expect(Cluster.local({ jobs, nodes: 1, snapshots: { kind: 'file' } })).rejects.toThrow(
    /snapshots: .*directory/,
  );
});

it('A missing folder for temporary files is named', async () => {
  vi.stubEnv('TMPDIR', '/no/such/folder');
  const starting = Cluster.local({ jobs: script });
  vi.unstubAllEnvs();
  await expect(starting).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringMatching(/in \/no\/such\/folder \(ENOENT\)\. Set TMPDIR/),
  });
});
