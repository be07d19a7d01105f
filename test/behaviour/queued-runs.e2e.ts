// Cancelling a workflow that a queued job executes.
import { suiteFolder } from '@muster/rigs/cleanup';
import { listRuns, Run } from '@muster/workflow';
import { Cluster } from 'muster';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patient } from '../harness/lab.ts';

const dataDir = suiteFolder('queued-runs-');
const soon = { timeout: 20_000 };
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
  const found = await begun(name, 'ingest', { timeout: 4_000 });
  await expect.poll(() => found.queue.get(found.id), soon).toMatchObject({ state: 'delayed' });
  await expect.poll(() => found.run.overview(), soon).toMatchObject({ isHeld: false });
  expect(await found.statuses()).toEqual(['running', 'running']);
  return found;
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

it('Cancelling an interrupted workflow ends it, and the job that would continue it', async () => {
  const { queue, id, run, statuses } = await interrupted('left');
  await run.cancel();
  expect(await statuses()).toEqual(['cancelled', 'cancelled']);
  expect(await queue.get(id)).toMatchObject({ state: 'cancelled' });
});
