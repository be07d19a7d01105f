import { isAlive } from '@muster/testkit/chaos';
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { skipsFor } from '../harness/skips.ts';

const lab = new Lab();
afterAll(() => lab.close());

const jobs = jobsFile('growth.mjs');
const processors = availableParallelism();
const many = <T>(count: number, run: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: count }, run));

describe('A node with default settings', () => {
  let cluster: Cluster;
  beforeAll(async () => void (cluster = await lab.cluster([(await lab.node('a', { jobs })).address])));

  it.each([
    ['in JavaScript', 'computes'],
    ['in the thread pool', 'hashes'],
    ['in a program', 'runsProgram'],
  ])('runs a burst of jobs that compute %s in about one process for each processor', async (_, job) => {
    const pids = await many(30 * processors, () => cluster.call(job));
    expect(new Set(pids).size).toBeLessThanOrEqual(3 * processors);
  });

  it('does not fail jobs as silent that wait for a processor for longer than their messageTimeout', async () => {
    const ends = await many(18 * processors, () => cluster.call('encodes', undefined, { messageTimeout: 3_000 }));
    expect(ends).toHaveLength(18 * processors);
  });

  it.each(['awaiting', 'blocking', 'spinning'])(
    'gives a process to each job that waits for others, %s',
    async (how) => {
      const args = { folder: mkdtempSync(join(lab.dir, 'meeting-')), count: processors + 3, how };
      expect(new Set(await many(args.count, () => cluster.call('meets', args))).size).toBe(args.count);
    },
  );
});

it('Any number of exclusive streams finishes on two executors, with and without shards', async () => {
  const shards = Array.from({ length: 8 }, (_, id) => ({ id, nodes: ['n1'] }));
  await using cluster = await Cluster.local({ jobs, nodes: 1, executors: 2, shards });
  for (let burst = 0; burst < 3; burst += 1)
    expect((await many(16, () => cluster.scatter('rows').toArray())).flat()).toHaveLength(128);
  expect((await many(100, () => cluster.stream('rows').toArray())).flat()).toHaveLength(100);
});

it('An idle process with a value of ctx.local outlasts one that became idle after it', async () => {
  await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0 });
  const meeting = { folder: mkdtempSync(join(lab.dir, 'meeting-')), count: 2, how: 'awaiting' };
  const calls = [true, false].map((loads) => cluster.call('mayLoad', { meeting, loads }) as Promise<number>);
  const [warm, cold] = (await Promise.all(calls)) as [number, number];
  await expect.poll(() => isAlive(cold), { timeout: 20_000 }).toBe(false);
  expect(isAlive(warm)).toBe(true);
});

const container = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const lacksNamespaces = skipsFor(
  spawnSync('unshare', [...container, 'true']).status !== 0 && 'No PID namespace can be made: run as root.',
);

it.skipIf(lacksNamespaces)('Local nodes stay within the memory of their container through a burst', async () => {
  const limit = `mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory &&
    echo ${512 * 2 ** 20} | tee memory.max > memory/memory.limit_in_bytes && cd / && exec "$@"`;
  const program = fileURLToPath(new URL('../fixtures/cluster/in-container.mjs', import.meta.url));
  const words = [...container, 'sh', '-c', limit, 'sh', process.execPath, program];
  const { peak, executors } = JSON.parse((await promisify(execFile)('unshare', words)).stdout) as Record<
    string,
    number
  >;
  expect(peak).toBeLessThan(512);
  expect(executors).toBeGreaterThan(2);
});
