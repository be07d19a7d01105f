import type { Cluster } from 'muster';
import { childrenOf, isAlive } from '@muster/testkit/chaos';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { moduleWith } from '../harness/queues.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/queued.mjs', import.meta.url));
const muster = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));
const set = { lease: 3_000, heartbeat: 500 };
const lab = new Lab({ spares: 0, timeouts: 'real' });
/** The queues live on `a`, since it was there first. */
let a: Worker;
let cluster: Cluster;
let files = 0;

interface Adder {
  add(args: unknown, options?: object): Promise<{ readonly id: string }>;
}

const newFile = (): string => join(lab.dir, `noted-${(files += 1)}`);
const notedIn = (file: string): number[] =>
  existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean).map(Number) : [];
const runnerOf = ({ pid }: Worker): number | undefined =>
  childrenOf(pid).find(({ command }) => command.includes('runner/main.js'))?.pid;
const startPeer = (id: string): Promise<Worker> => lab.node(id, { jobs, set, args: ['--peers', a.address] });

async function add(queue: string, job: string, args?: unknown, options?: object, to = cluster): Promise<string> {
  const adders = to.queue(queue).jobs as Readonly<Record<string, Adder>>;
  return (await (adders[job] as Adder).add(args, options)).id;
}

async function resultOf(job: string, args?: unknown, options?: object): Promise<unknown> {
  return cluster.queue('work').result(await add('work', job, args, options));
}

/** Runs a job from the queue of another cluster, and closes the handle. */
async function echoAt(other: Cluster): Promise<unknown> {
  try {
    return await other.queue('work').result(await add('work', 'echo', 'echo', {}, other));
  } finally {
    await other.close();
  }
}

async function outcomesOf(queue: string, id: string): Promise<unknown[]> {
  const { attempts = [] } = (await cluster.queue(queue).get(id)) ?? {};
  return attempts.flatMap(({ outcome }) => (outcome === 'later' ? [] : outcome));
}

/** Starts a deaf job on the node, with a program, and a child on `a` with another. The next attempt says which of the four still live. */
async function hang(queue: string, { id: on }: Worker): Promise<string> {
  const file = newFile();
  const id = await add(queue, 'hangsWithChild', { file, on, childOn: 'a' });
  await until('the job and its child run', () => notedIn(file).length === 4);
  return id;
}

beforeAll(async () => {
  a = await lab.node('a', { jobs, set, args: ['--peers', 'none', '--inline'] });
  cluster = await lab.cluster([a.address]);
  await Promise.all(['work', 'brief', 'patient'].map((queue) => cluster.queue(queue).stats()));
});

afterAll(() => lab.close());

describe('a runner', () => {
  it('tells a job about itself, and keeps its value or its rows', async () => {
    const id = await add('work', 'about', undefined, { key: 'k' });
    expect(await cluster.queue('work').result(id)).toMatchObject({ queue: 'work', id, key: 'k', attempt: 1 });
    expect(await cluster.call('about')).toBeUndefined();
    expect(await resultOf('count', 10_000)).toHaveLength(10_000);
    expect(await resultOf('hiddenCount', 3)).toEqual([0, 1, 2]);
    expect(await resultOf('echo', 'x'.repeat(200_000))).toHaveLength(200_000);
    await expect(resultOf('keeps')).rejects.toThrow(/ends with its node/);
  });

  it('reports failures, final ones and "later" as the job meant them', async () => {
    expect(await resultOf('fails', { until: 3 })).toBe(3);
    await expect(resultOf('fails', { until: 3, final: true })).rejects.toThrow(/attempt 1/);
    expect(await resultOf('postpones', { file: newFile() })).toBe(1);
  });

  it('passes progress on, and cancels a job by its signal', async () => {
    const [queue, file] = [cluster.queue('work'), newFile()];
    const id = await add('work', 'waits', { file });
    await until('the job has reported progress', async () => (await queue.get(id))?.progress === 'begun');
    expect(await queue.cancel(id)).toBe(true);
    expect(await outcomesOf('work', id)).toEqual(['cancelled']);
  });

  it('gives a shared job a process of its own after a crash', async () => {
    const { own, neighbour } = (await resultOf('crashesOnce', { file: newFile() })) as Record<string, number>;
    expect(own).not.toBe(neighbour);
  });

  it.each([
    ['has timed out', 'hangs', { timeout: 2_000, attempts: 20 }],
    ['has thrown and left a program', 'leaves', {}],
    ['has done so in a shared process', 'leavesShared', {}],
    ['has thrown before its grandchild has ended', 'throwsBeforeChild', {}],
    ['has thrown while it read a shared child with a program', 'throwsWhileReading', {}],
  ])('retries a job that %s only when all of that is dead', async (_, job, options) => {
    expect(await resultOf(job, { file: newFile(), throws: true }, options)).toMatchObject({ living: [] });
  });

  it.each(['leaves', 'leavesShared'])('completes the job "%s" only when its program is dead', async (job) => {
    const file = newFile();
    await resultOf(job, { file });
    expect(notedIn(file).map((pid) => isAlive(pid))).toEqual([false]);
  });

  it('gives no later job the process of a library whose program it has killed', async () => {
    for (let round = 0; round < 4; round += 1) expect(await resultOf('usesHelper', {})).toBe(true);
  });

  it('kills no program that a shared job has started for its neighbour, when it returns', async () => {
    const codes = await Promise.all(Array.from({ length: 8 }, () => resultOf('takesTurns')));
    expect(codes).toEqual(Array.from({ length: 8 }, () => 0));
  });

  it('runs an inline child in a process that can be killed', async () => {
    expect(await cluster.call('asksInline')).toBe(a.pid);
    expect(await resultOf('asksInline')).not.toBe(a.pid);
  });
});

describe('the next attempt meets nothing of the one before', () => {
  let b: Worker;
  beforeAll(async () => void (b = await startPeer('b')));

  it('if the runner is killed, and its successor does not wait for the lease', { tags: 'long' }, async () => {
    const id = await hang('patient', b);
    process.kill(runnerOf(b) as number, 'SIGKILL');
    expect(await cluster.queue('patient').result(id)).toMatchObject({ living: [] });
    expect(await outcomesOf('patient', id)).toContain('crashed');
  });

  it('if the runner is stopped, which works again afterwards', { tags: 'long' }, async () => {
    const id = await hang('brief', b);
    const runner = runnerOf(b) as number;
    process.kill(runner, 'SIGSTOP');
    try {
      expect(await cluster.queue('brief').result(id)).toMatchObject({ living: [] });
    } finally {
      if (isAlive(runner)) process.kill(runner, 'SIGCONT');
    }
    expect(await resultOf('waits', { file: newFile(), until: jobs, on: 'b' })).toBe('b');
  });

  it('if the agent is stopped', async () => {
    const id = await hang('patient', b);
    b.signal('SIGSTOP');
    try {
      expect(await cluster.queue('patient').result(id)).toEqual({ living: [], node: 'a' });
    } finally {
      b.signal('SIGCONT');
    }
  });

  it('if the agent is killed, whose runner reports that and ends', async () => {
    const id = await hang('patient', b);
    const runner = runnerOf(b) as number;
    b.signal('SIGKILL');
    expect(await cluster.queue('patient').result(id)).toEqual({ living: [], node: 'a' });
    expect(await outcomesOf('patient', id)).toContain('crashed');
    await until('the runner has ended', () => !isAlive(runner));
  });
});

describe('a node with a queue', () => {
  it('does not start without peers, and says what to give', async () => {
    const node = lab.launch('lonely', { jobs });
    await until('the node has ended', () => node.ending !== undefined);
    expect(node.errors).toMatch(/--peers: The jobs module has the queue "brief".*"none"/);
  });

  it('has no runner before a reload brings the queue, and finds itself in a file of peers', async () => {
    const [module, peers] = [`${newFile()}.mjs`, newFile()];
    writeFileSync(module, 'export async function nothing() {}');
    const node = await lab.node('late', { jobs: module, args: ['--peers', `file:${peers}`] });
    writeFileSync(peers, node.address);
    expect(runnerOf(node)).toBeUndefined();
    writeFileSync(module, `export { echo, work } from ${JSON.stringify(jobs)};`);
    node.signal('SIGHUP');
    await until('the node has reloaded', () => node.lines('jobs-reloaded').length > 0);
    expect(await echoAt(await lab.cluster([node.address]))).toBe('echo');
    node.signal('SIGTERM');
  });

  it('begins no claimed job in a pause, and completes jobs whose results it cannot store', async () => {
    const more = `import { waits } from ${JSON.stringify(jobs)};
      export const occupies = async (args, ctx) => waits.run(args, ctx);
      export const odd = async () => ({ run() {} });
      export async function* vast() { for (let n = 0; n < 17; n += 1) yield new Uint8Array(1e6); }`;
    const node = await lab.node('narrow', {
      jobs: moduleWith(lab, { work: {} }, more),
      args: ['--peers', 'none', '--executors', '2'],
    });
    const other = await lab.cluster([node.address]);
    const [queue, file, go] = [other.queue('work'), newFile(), newFile()];
    const added = await Promise.all(
      [3, 3, 3, 3, 1].map((crashes) => queue.add('occupies', { file, until: go, on: 'narrow' }, { crashes })),
    );
    await until('two run', async () => notedIn(file).length === 2 && (await queue.stats()).running === 2);
    await queue.pause();
    writeFileSync(go, '');
    await until('they have ended', async () => (await queue.stats()).running === 0);
    expect(await queue.stats()).toMatchObject({ completed: 2, waiting: 3 });
    await queue.resume();
    for (const job of added) {
      await job.result();
      expect((await queue.get(job.id))?.attempts).toHaveLength(1);
    }
    for (const job of ['odd', 'vast'])
      await expect((await queue.add(job)).result()).rejects.toThrow(/has completed, but/);
    expect(await queue.stats()).toMatchObject({ completed: 7, failed: 0 });
    await other.close();
    node.signal('SIGTERM');
  });

  it('needs the certificate of a coordinator with TLS', { tags: 'long' }, async () => {
    const file = (name: string): string => join(lab.dir, 'certs', name);
    execFileSync(process.execPath, [muster, 'certs', file(''), '--node', 'safe', '--coordinator', 'coordinator']);
    const tls = { ca: file('ca.pem'), cert: file('coordinator.pem'), key: file('coordinator.key') };
    const args = ['--peers', 'none', '--tls-ca', tls.ca, '--tls-cert', file('safe.pem'), '--tls-key', file('safe.key')];
    const start = (...more: string[]) =>
      lab.node('safe', { jobs: moduleWith(lab, { work: {} }), args: [...args, ...more] });
    await expect(start()).rejects.toThrow(/--runner-cert: .* OU=coordinator/);
    const node = await start('--runner-cert', tls.cert, '--runner-key', tls.key);
    expect(await echoAt(await lab.cluster([node.address], { tls }))).toBe('echo');
    node.signal('SIGTERM');
  });

  it('lets its jobs finish in a drain, and hands its queues to a peer', async () => {
    const c = await startPeer('c');
    const both = await lab.cluster([a.address, c.address]);
    const [file, go] = [newFile(), newFile()];
    const id = await add('patient', 'waits', { file, until: go, on: 'a' });
    await until('the job runs', () => notedIn(file).length > 0);
    a.signal('SIGTERM');
    await until('the node drains', () => a.errors.includes('the node drains'));
    writeFileSync(go, '');
    await until('the node has ended', () => a.ending !== undefined, 60_000);
    expect(await both.queue('patient').result(id)).toBe('a');
  });
});
