import { Cluster } from 'muster';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { until } from '../harness/wait.ts';

const dir = mkdtempSync(join(tmpdir(), 'muster-children-'));
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const start = (): Promise<Cluster> =>
  Cluster.start(new URL('../fixtures/jobs/documents.mjs', import.meta.url), { dataDir: join(dir, 'data'), logger });
const linesOf = (file: string): string[] => (existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []);
let cluster: Cluster;

beforeAll(async () => void (cluster = await start()));
afterAll(() => cluster.close().finally(() => rmSync(dir, { recursive: true })));

it.each(['documents', 'pages'])('A parent that crashes does not repeat its children in the queue %s', async (to) => {
  const file = join(dir, to);
  const parent = await cluster.queue('documents').add('split', { file, to, crashes: true });
  expect(await parent.result()).toEqual([1, 2]);
  expect((await cluster.queue('documents').get(parent.id))?.attempts).toHaveLength(2);
  expect(linesOf(file).toSorted()).toEqual(['1', '2']);
});

it('A queued job lends its slot while a job that it calls waits', async () => {
  const args = { job: 'addAndWait', args: { file: join(dir, 'called'), number: 3 } };
  const parent = await cluster.queue('documents').add('delegate', { job: 'delegate', args });
  expect(await parent.result()).toBe(3);
});

it('Cancelling a parent cancels the children that it waits for in another queue', async () => {
  const file = join(dir, 'cancelled');
  const { id } = await cluster.queue('documents').add('split', { file, to: 'pages', ms: 600_000 });
  await until('both pages run, and the parent waits', () => linesOf(file).length === 3);
  await cluster.queue('documents').cancel(id);
  await until('both are cancelled', async () => (await cluster.queue('pages').stats()).cancelled === 2);
});

it('The job of onFailed gets large arguments and the cause of the error', async () => {
  const documents = cluster.queue('documents');
  await documents.add('refuse', Buffer.alloc(200_000), { id: 'scan' });
  for await (const { state } of documents.watch('scan')) if (state === 'failed') break;
  const handlers = [];
  for await (const { id } of documents.list({ job: 'report', limit: 1 })) handlers.push(await documents.result(id));
  expect(handlers).toEqual([{ length: 200_000, cause: { status: 422 } }]);
});

it('The jobs that onFailed leads to, in another queue or through a call, trigger no onFailed', async () => {
  const [documents, pages] = [cluster.queue('documents'), cluster.queue('pages')];
  await expect((await pages.add('refuse', 1, { onFailed: 'tell' })).result()).rejects.toThrow('refused');
  const mails: string[] = [];
  for await (const { id } of pages.list({ job: 'tell' })) mails.push(...((await pages.result(id)) as string[]));
  expect(mails).toHaveLength(2);
  for (const id of mails) await expect(documents.result(id)).rejects.toThrow('refused');
  // A report that waits for the end of a parent is due when its child is removed.
  for (const id of mails) await documents.remove(id);
  for await (const { id } of documents.list({ job: 'report' }))
    expect((await documents.get(id))?.args).not.toMatchObject({ id: expect.toBeOneOf(mails) });
});

it('An error means the same through a child job as directly', async () => {
  const pages = cluster.queue('pages');
  const refused = await pages.add('through', 'refuse');
  await expect(refused.result()).rejects.toMatchObject({ cause: { message: 'refused', cause: { status: 422 } } });
  expect((await pages.get(refused.id))?.attempts).toHaveLength(1);
  const { id } = await pages.add('through', 'throttled');
  await until('it has asked for later', async () => (await pages.get(id))?.attempts[0]?.outcome === 'later');
  expect(await pages.get(id)).toMatchObject({ state: 'waiting' });
});

it('A shutdown starts the children of a running parent and no other job, and ends its readers', async () => {
  const file = join(dir, 'shutdown');
  const documents = cluster.queue('documents');
  const parent = await documents.add('splitSlowly', { file, to: 'documents' });
  const other = await documents.add('page', { file, number: 'other' });
  const read = async (reader: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of reader);
  };
  const readers = Promise.all([documents.events(), documents.watch(other.id)].map(read));
  await until('the parent runs', async () => (await documents.get(parent.id))?.state === 'running');
  expect(await cluster.shutdown()).toBe(true);
  await readers;
  expect(linesOf(file)).toEqual(['1', '2']);
  cluster = await start();
  expect(await cluster.queue('documents').get(parent.id)).toMatchObject({ result: [1, 2], attempts: [{}] });
});

it('A job has its log lines and last progress after a restart', async () => {
  const logs = [{ message: 'asking', fields: { page: 7 } }];
  expect(await cluster.queue('documents').get('scan')).toMatchObject({ progress: { done: 7 }, logs });
});
