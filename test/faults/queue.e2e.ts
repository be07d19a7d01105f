import type { Queue, QueueOptions } from '@muster/queue';
import { rounds } from '@muster/rexi/testing';
import { childrenOf, isAlive } from '@muster/testkit/chaos';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { command } from '@muster/rigs/redis-servers';
import { freePort, lacks, startBroker } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { moduleWith, peerArgs } from '../harness/queues.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const backoff = { first: 1 };
/** Milliseconds for which a call waits for the queue. */
const timeout = 120_000;
let lab: Lab;

const linesOf = (file: string): string[] => (existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []);

/** Starts nodes with one queue. `start` starts one of them again. */
async function startQueue(ids: readonly string[], options: QueueOptions, logs?: object) {
  // Short leases only where a test waits for one. On a busy machine they may also end by themselves, which must fail no job.
  const set = options.lease === undefined ? {} : { lease: 3_000, heartbeat: 500 };
  const jobs = moduleWith(lab, { work: { backoff, lease: 120_000, crashes: 100, ...options } });
  const peers = await peerArgs(ids.length);
  const file = join(lab.dir, 'logs.json');
  if (logs !== undefined) writeFileSync(file, JSON.stringify(logs), { mode: 0o600 });
  const more = logs === undefined ? [] : ['--logs', file, '--health-port', '0'];
  const start = (id: string) => lab.node(id, { jobs, set, args: [...(peers[ids.indexOf(id)] ?? []), ...more] });
  const nodes = await Promise.all(ids.map(start));
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  const queue: Queue<unknown> = cluster.queue('work', { timeout });
  return { nodes, cluster, queue, start };
}

/** As in a power cut, no process of the node can tell anybody. */
async function cutPower(node: Worker): Promise<void> {
  const runners = childrenOf(node.pid).filter((child) => child.command.includes('runner/main.js'));
  for (const { pid } of runners) process.kill(pid, 'SIGSTOP');
  node.signal('SIGKILL');
  for (const { pid } of runners) process.kill(pid, 'SIGKILL');
  await node.ended;
}

/** Each look starts a command, and a queue takes a snapshot only every 5 s. So a "no" takes its time. */
async function hasSnapshot({ address }: Worker): Promise<boolean> {
  const show = ['actors', 'show', 'work/queue', '--nodes', address, '--secret', lab.secretFile];
  const muster = join(root, 'lib/cli/bin/muster.js');
  const { stdout } = await promisify(execFile)(process.execPath, [muster, ...show], { maxBuffer: 2 ** 28 });
  return /^snapshot/m.test(stdout) || pause(2_500, false);
}

/** Both in its readiness and in its metrics. A node takes seconds to say so, and each look is work for it. So a "no" takes its time. */
async function saysUnreachable(node: Worker, text = 'A queue cannot be reached'): Promise<boolean> {
  const page = async (path: string): Promise<string> =>
    (await fetch(new URL(path, String(node.lines('ready')[0]?.['metrics'])))).text();
  const says = (await page('/readyz')).includes(text);
  return (says && /^muster_queue_unreachable_seconds\S* [1-9]/m.test(await page('/metrics'))) || pause(250, false);
}

/** Adds a job that blocks beside a program of its own, and waits until it does. */
async function addStuck(queue: Queue<unknown>, options = {}) {
  const file = join(lab.dir, 'stuck');
  const { id } = await queue.add('stuck', { file }, options);
  const [said = ''] = await until(
    'the job runs',
    () => linesOf(file)[0]?.endsWith('}') === true && linesOf(file),
    timeout,
  );
  return { id, file, ...(JSON.parse(said) as { readonly pids: number[]; readonly node: string }) };
}

describe('A job that misbehaves', () => {
  let queue: Queue<unknown>;
  beforeAll(async () => {
    lab = new Lab({ spares: 0, timeouts: 'real' });
    ({ queue } = await startQueue(['a'], {}));
  });
  afterAll(() => lab.close());

  const outcomesOf = async (id: string) => (await queue.get(id))?.attempts.map(({ outcome }) => outcome);

  it('is dead with its program when cancel resolves, although it never looks at its signal', async () => {
    const { id, pids } = await addStuck(queue);
    expect(await queue.cancel(id)).toBe(true);
    expect(pids.filter((pid) => isAlive(pid))).toEqual([]);
    await expect(queue.result(id)).rejects.toMatchObject({ code: 'cancelled' });
  });

  it('runs again after it has killed its process, and has failed when its crashes are used up', async () => {
    const { id } = await queue.add('dies', undefined, { attempts: 1, crashes: 2 });
    await expect(queue.result(id)).rejects.toMatchObject({ code: 'failed', cause: { code: 'executor_lost' } });
    expect(await outcomesOf(id)).toEqual(['crashed', 'crashed']);
  });

  it('fails alone at its limit when it loops', async () => {
    const [looping, other] = await Promise.all([
      queue.add('loops', undefined, { attempts: 1 }),
      queue.add('computes', { ms: 500 }),
    ]);
    await expect(looping.result()).rejects.toMatchObject({ code: 'failed', cause: { code: 'limit' } });
    expect(await other.result()).toBe('done');
    expect(await outcomesOf(other.id)).toEqual(['completed']);
  });
});

describe('A queue', () => {
  beforeEach(() => void (lab = new Lab({ spares: 0, timeouts: 'real' })));
  afterEach(() => lab.close());

  it('that has begun on two nodes is reported by both when they meet', { tags: 'long' }, async () => {
    const jobs = moduleWith(lab, { work: {} });
    const listOf = (id: string): string => join(lab.dir, `peers-${id}`);
    const nodes = await Promise.all(
      ['a', 'b'].map(async (id) => {
        const address = `ws://127.0.0.1:${await freePort()}`;
        writeFileSync(listOf(id), `${address}\n`);
        const args = ['--listen', address, '--peers', `file:${listOf(id)}`, '--health-port', '0'];
        const node = await lab.node(id, { jobs, args });
        await (await lab.cluster([address])).queue('work', { timeout }).pause();
        return node;
      }),
    );
    for (const id of 'ab') writeFileSync(listOf(id), nodes.map(({ address }) => `${address}\n`).join(''));
    for (const node of nodes) {
      await until('the node says so', () => saysUnreachable(node, 'A queue exists twice'), timeout);
      await until('its log says what to do', () => /nodes a and b each keep .* --peers none/.test(node.errors));
    }
  });

  it('has its jobs as they were after a power cut, and runs each one that had not finished', async () => {
    const file = join(lab.dir, 'done');
    const { nodes, queue, start } = await startQueue(['a'], { lease: 4_000, perNode: 64, perKey: { concurrency: 1 } });
    const addMany = (from: number, length: number) =>
      Promise.all(Array.from({ length }, (_, at) => queue.add('note', { file, line: from + at })));
    const isIdle = async (): Promise<boolean> => {
      const { waiting, running } = await queue.stats();
      return waiting + running === 0 || pause(250, false);
    };
    const half = rounds(300);
    const [first] = await addMany(0, half);
    await until('the first jobs have finished', isIdle, timeout);
    const stuck = await addStuck(queue, { key: 'ada' });
    const behind = await queue.add('stuck', { file: stuck.file }, { key: 'ada' });
    const tomorrow = await queue.add('echo', 'x'.repeat(100_000), { delay: 86_400_000, unique: 'tomorrow' });
    await queue.pause();
    await until('the log has a snapshot', () => hasSnapshot(nodes[0] as Worker), timeout);
    await addMany(half, half);
    const before = linesOf(file).length;

    await cutPower(nodes[0] as Worker);
    await start('a');
    expect(await queue.stats()).toMatchObject({ isPaused: true, delayed: 1 });
    expect(await queue.get(first?.id ?? '')).toMatchObject({ state: 'completed', args: { line: 0 } });
    expect(await queue.add('echo', '', { unique: 'tomorrow' })).toEqual({ id: tomorrow.id, isNew: false });
    expect((await queue.get(tomorrow.id))?.args).toHaveLength(100_000);
    await queue.resume();
    await until('all jobs have finished', isIdle, timeout);
    expect([await queue.result(stuck.id), await behind.result()]).toMatchObject([{ living: [] }, { living: [] }]);
    expect(new Set(linesOf(file)).size).toBe(2 * half);
    expect(
      linesOf(file)
        .slice(before)
        .filter((line) => Number(line) < half),
    ).toEqual([]);
  });

  it.skipIf(lacks('redis-server'))(
    'fails no job while its store is away, and cleans up afterwards',
    { tags: 'long' },
    async () => {
      const redis = await startBroker['redis-server']();
      onTestFinished(() => redis.stop());
      const { nodes, queue } = await startQueue(['a'], { store: { kind: 'redis', url: redis.url } });
      const text = 'x'.repeat(100_000);
      const [done, removed] = await Promise.all([queue.add('twice', text), queue.add('twice', text)]);
      await Promise.all([done.result(), removed.result()]);
      await queue.pause();
      const waiting = await queue.add('twice', text, { attempts: 1, crashes: 1 });

      await redis.kill();
      await queue.resume();
      await queue.remove(removed.id);
      const meanwhile = await queue.add('twice', text);
      await expect(done.result()).rejects.toMatchObject({ code: 'storage' });
      expect(await meanwhile.result()).toHaveLength(200_000);
      await until('the node has warned', () => nodes[0]?.errors.includes('its store fails'));

      await until('the job whose arguments are away waits', async () => (await queue.stats()).delayed === 1);
      await redis.revive();
      expect(await waiting.result()).toHaveLength(200_000);
      expect(await done.result()).toHaveLength(200_000);
      for (const { id } of [done, waiting, meanwhile]) await queue.remove(id);
      await until('the store is empty', async () => (await command<number>(redis, 'DBSIZE')) === 0);
    },
  );

  for (const [name, server] of [
    ['Redis', 'redis-server'],
    ['JetStream', 'nats-server'],
  ] as const)
    it.skipIf(lacks(server))(
      `in ${name} goes on by itself after a restart of that, and after the loss of its node`,
      { tags: 'long' },
      async () => {
        const broker = await startBroker[server]();
        onTestFinished(() => broker.stop());
        const logs = name === 'Redis' ? { kind: 'redis', url: broker.url } : { kind: 'nats', servers: [broker.url] };
        const { nodes, queue } = await startQueue(['a', 'b'], { lease: 4_000 }, logs);
        const file = join(lab.dir, 'done');
        await queue.add('note', { file, line: 'before' }, { delay: 2_000 });
        await broker.kill();
        const during = queue.add('note', { file, line: 'during' });
        await until('a node says that it cannot reach the queue', () => saysUnreachable(nodes[0] as Worker), timeout);
        await broker.revive();
        await during;
        await until('both jobs have run', () => new Set(linesOf(file)).size === 2, timeout);
        await until('it no longer says so', async () => !(await saysUnreachable(nodes[0] as Worker)), timeout);

        await queue.pause();
        const waiting = await queue.add('echo', 'kept');
        const owner = nodes.find(({ running }) => running.some(({ job }) => String(job).startsWith('work'))) as Worker;
        await cutPower(owner);
        await queue.resume();
        expect(await waiting.result()).toBe('kept');
        expect((await queue.stats()).failed).toBe(0);
      },
    );
});
