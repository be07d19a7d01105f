import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { argsFor, compact, expectKeptIn, expectWhole, fill, sizes, start, stop } from '../harness/queue-values.ts';
import { moduleWith, peerArgs } from '../harness/queues.ts';
import { lacksRelease, lastRelease, ownBuild, releasedBuild } from '../harness/released-build.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

it.skipIf(lacksPostgres())(
  'On PostgreSQL, values go with their job, and the others outlast that and a kill',
  { tags: 'long' },
  async () => {
    await expectKeptIn(lab, { kind: 'postgres', url: await newDatabase(await lazyServer()) });
  },
);

it('Calls wait for a queue that is reading its log, and one that gives up names that cause', async () => {
  const { node, queue } = await start(lab, 'reader', { args: ['--logs', join(lab.dir, 'read')] });
  await queue.pause();
  await queue.add('echo', Buffer.alloc(3_000_000, 'slow'));
  await stop(node);
  // While this file exists, the replay stands still at that value.
  const brake = join(lab.dir, 'brake');
  writeFileSync(brake, '');
  const jobs = moduleWith(
    lab,
    { work: {} },
    `import { existsSync as isThere } from 'node:fs';
    const { indexOf } = Buffer.prototype;
    Buffer.prototype.indexOf = function (value, ...rest) {
      while (value.length > 1e6 && isThere(${JSON.stringify(brake)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      return indexOf.call(this, value, ...rest);
    };`,
  );
  const next = await start(lab, 'reader', { jobs, args: ['--logs', join(lab.dir, 'read')] });
  const patient = next.queue.stats();
  const impatient = next.cluster.queue('work', { timeout: 4_000 });
  const isNamed = (error: Error): boolean => /is reading its log \(3 MB so far\)/.test(error.message);
  await until('a call names the cause', () => impatient.stats().then(() => false, isNamed), 20_000);
  rmSync(brake);
  expect(await patient).toMatchObject({ waiting: 1 });
});

it.skipIf(lacksPostgres()).each(['events', 'snapshot'])(
  'A start reads few of the large values in the %s of a queue, and finds them all',
  { tags: 'long' },
  async (where) => {
    const config = { kind: 'postgres', url: await newDatabase(await lazyServer()) } as const;
    const args = argsFor(lab, where, config);
    const { node, queue } = await start(lab, where, { args });
    const ids = await fill(queue);
    const uploads = Array.from({ length: 20 }, (_, at) => Buffer.alloc(4_000_000, `upload ${at}`));
    const added = [];
    for (const upload of uploads) added.push((await queue.add('echo', upload, { delay: 3_600_000 })).id);
    if (where === 'snapshot') await compact(queue, config, 16);
    await queue.stats();
    await stop(node);
    const next = await start(lab, where, { args });
    expect(await next.queue.stats()).toMatchObject({ waiting: sizes.length, delayed: uploads.length });
    // The agent passes each page of the replay on to the executor.
    const written = Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${next.node.pid}/io`, 'utf8'))?.[1]);
    expect(written).toBeLessThan(35_000_000);
    await expectWhole(next.queue, ids);
    for (const [at, id] of added.entries())
      expect(uploads[at]?.equals((await next.queue.get(id))?.args as Buffer)).toBe(true);
  },
);

it('Values follow their queue through an export, an import and a move', async () => {
  const [backup = '', imported = '', moved = ''] = ['backup', 'imported', 'moved'].map((name) => join(lab.dir, name));
  const { node, queue } = await start(lab, 'first');
  const ids = await fill(queue);
  for (let left = 2; left > 0; left--) await queue.add('echo', Buffer.alloc(9_000_000), { delay: 3_600_000 });
  const reach = ['--nodes', node.address, '--secret', lab.secretFile];
  expect(await codeAndText('actors', 'export', backup, 'work', ...reach)).toMatch(/^0 /);
  expect(await codeAndText('actors', 'import', backup, '--logs', imported)).toMatch(/^0 /);
  expect(await codeAndText('actors', 'move', imported, moved)).toMatch(/^0 /);
  await expectWhole((await start(lab, 'second', { args: ['--logs', moved] })).queue, ids);
});

it.skipIf(lacksRelease(lastRelease))(
  'A node of the last release takes the values over in a drain, also after a snapshot, and is given no blob',
  { timeout: 240_000 },
  async () => {
    const old = await releasedBuild();
    const [a = [], b = []] = await peerArgs(2);
    const config = { kind: 'lmdb', directory: join(lab.dir, 'logs-of-new') };
    const own = { jobs: ownBuild.jobs, args: argsFor(lab, 'new', config) };
    const alone = await start(lab, 'new', own);
    const ids = await fill(alone.queue);
    await compact(alone.queue, config);
    // These bring an outline, which the last release must skip.
    for (let left = 2; left > 0; left--) await alone.queue.add('echo', Buffer.alloc(9_000_000), { delay: 3_600_000 });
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
  const { queue } = await start(lab, 'streams');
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
