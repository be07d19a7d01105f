import { openLogs, type LogStoreConfig } from '@muster/log';
import type { Queue } from '@muster/queue';
import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { lacks, startBroker } from '@muster/rigs/servers';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { moduleWith, peerArgs } from '../harness/queues.ts';
import { lacksRelease, lastRelease, ownBuild, releasedBuild } from '../harness/released-build.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const jobs = moduleWith(
  lab,
  { work: { backoff: { first: 1 } } },
  `import { text } from 'node:stream/consumers';
  export async function read({ file, body, failures }, { queued }) {
    const found = [file.name, await file.text(), (await text(body)).length];
    if (queued.attempt <= failures) throw new Error('once more');
    return found;
  }
  export const report = async ({ args }) => [await args.file.text(), (await text(args.body)).length];`,
);

/** Sizes around those at which a value leaves memory, or needs another piece of the log. */
const sizes = [10, 300, 70_000, 262_144, 600_000, 2_000];
const textOf = (size: number): string => Array.from({ length: size / 5 }, (_, n) => (size + n).toString(36)).join();

async function start(id: string, options: Parameters<Lab['node']>[1] = {}) {
  const node = await lab.node(id, { jobs, ...options, args: [...(options.args ?? []), '--peers', 'none'] });
  onTestFinished(() => stop(node));
  const cluster = await lab.cluster([node.address]);
  onTestFinished(() => cluster.close());
  return { node, cluster, queue: cluster.queue('work', { timeout: 120_000 }) };
}

async function stop(node: Worker, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
  node.signal(signal);
  await node.gone('the node', 60_000);
}

/** Leaves a completed and a waiting job of each size in a paused queue. */
async function fill(queue: Queue<unknown>): Promise<string[]> {
  const add = () => Promise.all(sizes.map((size) => queue.add('echo', textOf(size))));
  const completed = await add();
  await Promise.all(completed.map((job) => job.result()));
  await queue.pause();
  return [...completed, ...(await add())].map(({ id }) => id);
}

async function expectWhole(queue: Queue<unknown>, ids: readonly string[]): Promise<void> {
  await queue.resume();
  const found = ids.map(async (id, at) => {
    const text = textOf(sizes[at % sizes.length] as number);
    return (await queue.result(id)) === text && (await queue.get(id))?.args === text;
  });
  expect(await Promise.all(found)).toEqual(ids.map(() => true));
}

/** Removes a large job, and waits until a snapshot has taken it out of the log, and moved all other values. */
async function compact(queue: Queue<unknown>, config: LogStoreConfig): Promise<void> {
  const { id } = await queue.add('echo', Buffer.alloc(6_000_000, 'removed'));
  await queue.cancel(id);
  await queue.remove(id);
  const store = await openLogs(config);
  const log = store.open('work/queue');
  const isGone = async (): Promise<boolean> => {
    for await (const { value } of log.read()) if (Buffer.from(value).includes('removedremoved')) return false;
    return true;
  };
  await until('the log no longer has the value', () => isGone().catch(() => false), 90_000).finally(() =>
    store.close(),
  );
}

async function broker(kind: 'redis' | 'nats'): Promise<LogStoreConfig> {
  const server = await startBroker[`${kind}-server`]();
  onTestFinished(() => server.stop());
  return { kind, ...(kind === 'redis' ? { url: server.url } : { servers: [server.url] }), trustServer: true };
}

function argsFor(name: string, config: LogStoreConfig): string[] {
  const file = join(lab.dir, `${name}.json`);
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  return ['--logs', file];
}

const stores: [string, boolean, () => Promise<LogStoreConfig>][] = [
  ['postgres', lacksPostgres(), async () => ({ kind: 'postgres', url: await newDatabase(await lazyServer()) })],
  ['redis', lacks('redis-server'), () => broker('redis')],
  ['nats', lacks('nats-server'), () => broker('nats')],
];

for (const [name, isMissing, open] of stores)
  it.skipIf(isMissing)(`On ${name}, values go with their job, and the others outlast that and a kill`, async () => {
    const config = await open();
    const args = argsFor(name, config);
    const { node, queue } = await start(name, { args });
    const ids = await fill(queue);
    await compact(queue, config);
    expect((await queue.get(ids[4] as string))?.result === textOf(600_000)).toBe(true);
    await stop(node);
    await expectWhole((await start(name, { args })).queue, ids);
  });

it('Values follow their queue through an export, an import and a move', async () => {
  const [backup = '', imported = '', moved = ''] = ['backup', 'imported', 'moved'].map((name) => join(lab.dir, name));
  const { node, queue } = await start('first');
  const ids = await fill(queue);
  const reach = ['--nodes', node.address, '--secret', lab.secretFile];
  expect(await codeAndText('actors', 'export', backup, 'work', ...reach)).toMatch(/^0 /);
  expect(await codeAndText('actors', 'import', backup, '--logs', imported)).toMatch(/^0 /);
  expect(await codeAndText('actors', 'move', imported, moved)).toMatch(/^0 /);
  await expectWhole((await start('second', { args: ['--logs', moved] })).queue, ids);
});

it.skipIf(lacksRelease(lastRelease))(
  'A node of the last release takes the values over in a drain, also after a snapshot, and is given no blob',
  { timeout: 240_000 },
  async () => {
    const old = await releasedBuild();
    const [a = [], b = []] = await peerArgs(2);
    const config = { kind: 'lmdb', directory: join(lab.dir, 'logs-of-new') };
    const own = { jobs: ownBuild.jobs, args: argsFor('new', config) };
    const alone = await start('new', own);
    const ids = await fill(alone.queue);
    await compact(alone.queue, config);
    await alone.cluster.close();
    await stop(alone.node, 'SIGTERM');

    const nodes = await Promise.all([
      lab.node('new', { ...own, args: [...own.args, ...a] }),
      lab.node('old', { jobs: old.jobs, command: old.worker, args: b }),
    ]);
    const queue = (await lab.cluster(nodes.map(({ address }) => address))).queue('work', { timeout: 120_000 });
    await until('both nodes work', async () => (await queue.stats()).nodes.length === 2, 90_000);
    const blobs = await Promise.all(sizes.map(() => queue.add('echo', new Blob(['blob']))));
    await queue.resume();
    for (const { id } of blobs) await until('it has run', async () => (await queue.get(id))?.endedAt, 90_000);
    expect(await queue.stats()).toMatchObject({ failed: 0 });
    await stop(nodes[0], 'SIGTERM');
    await expectWhole(queue, ids);
    await expect(queue.add('echo', new Blob([]))).rejects.toMatchObject({ code: 'unsupported' });
  },
);

it('Each attempt reads a file and a stream from the start, and so does onFailed. A stream that breaks or is too long adds no job', async () => {
  const { queue } = await start('streams');
  const file = new File(['text'], 'a.txt');
  const body = (): Readable => Readable.from([Buffer.alloc(200_000, 'a'), Buffer.alloc(1, 'b')], { objectMode: false });
  const job = await queue.add('read', { file, body: body(), failures: 2 });
  expect(await job.result()).toEqual(['a.txt', 'text', 200_001]);

  await queue.add('read', { file, body: file.stream(), failures: 1 }, { attempts: 1, onFailed: 'report' });
  const report = await until(
    'it is reported',
    async () => (await queue.list({ job: 'report' }).next()).value ?? undefined,
  );
  expect(await queue.result(report.id)).toEqual(['text', 4]);

  const before = await queue.stats();
  const broken = new ReadableStream({ pull: (controller) => controller.error(new Error('reset')) });
  await expect(queue.add('read', broken)).rejects.toMatchObject({
    code: 'not_serializable',
    cause: { message: 'reset' },
  });
  const endless = new ReadableStream({ pull: (controller) => controller.enqueue(new Uint8Array(1e6)) });
  await expect(queue.add('read', endless)).rejects.toThrow(/16000000|16 MB/);
  expect(await queue.stats()).toEqual(before);
});
