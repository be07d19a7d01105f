// Cancelling a workflow that a queued job executes, from a program and from the dashboard.
import { dashboard } from '@muster/dashboard';
import { suiteFolder } from '@muster/rigs/cleanup';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { listRuns, Run } from '@muster/workflow';
import { Cluster } from 'muster';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { browsedProject, startBrowsed } from '../harness/browsed-service.ts';
import { patient } from '../harness/lab.ts';

const dataDir = suiteFolder('queued-runs-');
const soon = { timeout: 40_000 };
/** The timeout of a job whose step must have begun by then. Up to three processes start before that. */
const timeout = 15_000;
let cluster: Cluster;

beforeAll(async () => {
  const jobs = new URL('../fixtures/jobs/queued-runs.mjs', import.meta.url);
  cluster = await Cluster.start(jobs, { dataDir, spares: 0, constants: patient });
});
afterAll(() => cluster.close());

/** Adds a job, and waits for the step of its workflow. `statuses` has those of the overview and the list. */
async function begun(name: string, job = 'ingest', options = {}) {
  const queue = cluster.queue('documents');
  const { id } = await queue.add(job, name, options);
  const run = new Run(cluster, { run: name });
  await expect.poll(() => run.log(), soon).not.toEqual([]);
  const statuses = async (): Promise<unknown[]> => [
    (await run.overview()).status,
    (await listRuns(cluster)).find((each) => each.name === name)?.status,
  ];
  return { queue, id, run, statuses };
}

/** A workflow whose job has timed out, and waits for its next attempt. */
async function interrupted(name: string) {
  const found = await begun(name, 'ingest', { timeout });
  await expect.poll(() => found.queue.get(found.id), soon).toMatchObject({ state: 'delayed' });
  await expect.poll(() => found.run.overview(), soon).toMatchObject({ isHeld: false });
  expect(await found.statuses()).toEqual(['running', 'running']);
  return found;
}

/** A workflow whose step has asked for a later attempt. */
async function deferred(name: string, options = {}) {
  const found = await begun(name, 'defer', options);
  await expect.poll(() => found.queue.get(found.id), soon).toMatchObject({ state: 'delayed' });
  expect(await found.statuses()).toEqual(['failed', 'failed']);
  return found;
}

function requestOf(url: string, fields?: object): Request {
  const headers = { 'content-type': 'application/json', 'sec-fetch-site': 'same-origin' };
  return new Request(url, fields && { method: 'POST', headers, body: JSON.stringify(fields) });
}

/** Asks a dashboard as an operator. With `fields`, it is an action. */
async function api(path: string, fields?: object): Promise<Record<string, unknown>> {
  const page = dashboard({ cluster, may: () => 'operator', format: (text) => text.replace('ann@', '[name]@') });
  onTestFinished(() => page.close());
  const answer = await page.fetch(requestOf(`http://localhost/api/${path}`, fields));
  return (await answer.json()) as Record<string, unknown>;
}

it('A workflow is cancelled with its job, and a retry of the job continues it', async () => {
  const { queue, id, statuses } = await begun('direct');
  await queue.cancel(id);
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  await queue.retry(id);
  await expect.poll(statuses, soon).toEqual(['running', 'running']);
  await queue.cancel(id);
});

it('A workflow is cancelled with the parent of its job', async () => {
  const { queue, id, statuses } = await begun('child', 'delegate');
  await queue.cancel(id);
  await expect.poll(statuses, soon).toEqual(['cancelled', 'cancelled']);
});

it('An interrupted workflow is cancelled with its job, also from another job', async () => {
  const { id, statuses } = await interrupted('waiting');
  await cluster.call('cancel', id);
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
});

it('An interrupted workflow is listed as such. Cancelling ends it, and the job that would continue it', async () => {
  const { queue, id, run, statuses } = await interrupted('left');
  expect.soft(await api('runs?search=left&status=interrupted')).toMatchObject({
    list: [{ name: 'left' }],
    counts: { interrupted: 1 },
  });
  await run.cancel();
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  expect(await queue.get(id)).toMatchObject({ state: 'cancelled' });
});

it('Cancelling a running workflow ends its job as cancelled, and a retry continues both', async () => {
  const { queue, id, run, statuses } = await begun('live');
  await run.cancel();
  await expect(queue.result(id)).rejects.toMatchObject({ code: 'cancelled' });
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  await queue.retry(id);
  await expect.poll(statuses, soon).toEqual(['running', 'running']);
  await queue.cancel(id);
});

it('A workflow that waits for the next attempt of its job shows that job, and is cancelled with it', async () => {
  const { queue, id, statuses } = await deferred('deferred');
  const details = await api('run?name=deferred');
  expect.soft(details).toMatchObject({ job: { queue: 'documents', id, state: 'delayed' } });
  expect.soft(details).not.toHaveProperty('whyNot.cancel');
  expect.soft(JSON.stringify(details)).not.toContain('Remove the cause');
  await api('run', { run: 'deferred', op: 'cancel' });
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  expect(await queue.get(id)).toMatchObject({ state: 'cancelled' });
  expect(await api('run?name=deferred')).toHaveProperty('whyNot.cancel');
});

it.each(['cancel', 'remove'])('The dashboard\'s "%s all" of delayed jobs cancels their workflows', async (op) => {
  const { statuses } = await deferred(`all-${op}`, { key: op });
  const selection = { queue: 'documents', op, state: 'delayed', key: op };
  const { jobs } = await api('select-jobs', selection);
  expect(await api('change-jobs', { ...selection, jobs })).toEqual({ count: 1 });
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
});

it('Removing delayed jobs cancels their workflows, and no other', async () => {
  const { queue, statuses } = await deferred('removed', { key: 'removed' });
  const other = await deferred('kept');
  expect(await queue.removeAll({ state: 'delayed', key: 'removed' })).toBe(1);
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  expect(await other.statuses()).toEqual(['failed', 'failed']);
});

it('A workflow has nothing to do with a later job that has the id of its own', async () => {
  const { queue, id, run, statuses } = await begun('monday', 'ingest', { id: 'shop', timeout, attempts: 1 });
  await expect(queue.result(id)).rejects.toMatchObject({ code: 'failed' });
  await queue.remove(id);
  await begun('tuesday', 'ingest', { id });
  expect.soft(JSON.stringify(await api('run?name=monday'))).not.toContain('shop');
  await queue.cancel(id);
  expect.soft(await statuses()).toEqual(['running', 'running']);
  await queue.remove(id);
  await queue.add('ingest', 'wednesday', { id, delay: 600_000 });
  await run.cancel();
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  expect(await queue.get(id)).toMatchObject({ state: 'delayed' });
});

it('The dashboard passes the names of schedules through format', async () => {
  await cluster.queue('documents').schedule('ann@example.com', { job: 'ingest', cron: '0 0 29 2 *' });
  for (const path of ['queues', 'queued-jobs?queue=documents&show=schedules'])
    expect(JSON.stringify(await api(path))).toContain('"name":"[name]@example.com"');
});

it.skipIf(lacksPostgres())(
  'The workflow of a dead copy is cancelled before the lease of its job is over',
  { tags: 'long' },
  async () => {
    const database = await startPostgres();
    onTestFinished(() => database.stop());
    const project = browsedProject();
    project.write('slow');
    const options = { database: database.url };
    const add = `await cluster.queue('work').add('release', 'orphan', { id: 'orphan' })`;
    const first = await startBrowsed(project, add, options);
    const details = async (url: string): Promise<unknown> => (await fetch(`${url}api/run?name=orphan`)).json();
    await expect.poll(() => details(first.url), soon).toMatchObject({ status: 'running' });
    const { url } = await startBrowsed(project, '', options);
    first.child.signal('SIGKILL');
    await expect.poll(() => details(url), soon).toMatchObject({ status: 'interrupted' });
    const answer = await fetch(requestOf(`${url}api/run`, { run: 'orphan', op: 'cancel' }));
    expect(await answer.json()).toEqual({ text: 'orphan is being cancelled.' });
    expect(await details(url)).toMatchObject({ status: 'cancelled', job: { state: 'running' } });
  },
);
