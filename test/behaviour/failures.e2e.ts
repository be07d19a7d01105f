import { fileURLToPath } from 'node:url';
import { operate } from '@muster/coordinator';
import { dashboard } from '@muster/dashboard';
import { Engine, resultOf } from '@muster/workflow';
import type { FailureFacts } from '@muster/rexi';
import { afterAll, describe, expect, it } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/failures.mjs', import.meta.url));
const lab = new Lab({ spares: 0 });
const node = await lab.node('a', { jobs, args: ['--health-port', '0', '--peers', 'none', '--show-job-data'] });
const cluster = await lab.cluster([node.address]);
const observer = operate({ nodes: [node.address], secret: lab.secret });
afterAll(async () => {
  await observer.close();
  await lab.close();
});

async function failures(search?: string): Promise<readonly FailureFacts[]> {
  return (await observer.errors({ search })).answers.flatMap(({ value }) => value);
}

async function some(search: string, count: number): Promise<readonly FailureFacts[]> {
  await until(`${count} failures of ${search} are listed`, async () => (await failures(search)).length >= count);
  return failures(search);
}

/** What `muster errors --search` prints. */
async function printed(search: string): Promise<string> {
  return (await muster('errors', '--search', search, '--nodes', node.address, '--secret', lab.secretFile)).output;
}

const done = async (): Promise<number> => (await observer.nodes()).answers[0]?.value.ended?.done ?? 0;

describe('No failure is', () => {
  it('a postponed or cancelled job, a job that turns out to give rows, or the traffic of queues and runs', async () => {
    const before = await done();
    const queued = await cluster.queue('work').add('postpones', {});
    await queued.result();
    for await (const row of cluster.stream('decorated', {})) expect(row).toBe(1);
    const engine = new Engine(cluster, { run: 'good', secrets: { token: 'abcdef' } });
    engine.register('deploy', { args: { how: 'works' } });
    expect(await engine.execute().done).toMatchObject({ status: 'completed' });
    const stop = new AbortController();
    await failureOf(cluster.call('slow', {}, { signal: stop.signal, onProgress: () => stop.abort() }));
    expect([await failures(), (await done()) - before]).toEqual([[], 3]);
  });

  it("the dashboard's question for runs or pipelines, if the actors of these names are the user's", async () => {
    const own = await lab.node('own', { jobs: jobs.replace('failures.mjs', 'namesakes.mjs') });
    const [service, looker] = [await lab.cluster([own.address]), operate({ nodes: [own.address], secret: lab.secret })];
    const page = dashboard({ observer: looker, cluster: service, may: () => 'observer' });
    const ask = async (view: string): Promise<unknown> =>
      (await page.fetch(new Request(`http://localhost/api/${view}`))).json();
    await service.actor('catalog', 'shoes').call('size');
    const shown = [await ask('runs'), await ask('pipelines')];
    const { answers } = await looker.errors();
    await Promise.all([page.close(), looker.close()]);
    expect(answers).toMatchObject([{ value: [] }]);
    expect(shown).toMatchObject([{ list: [] }, { list: [], missing: [] }]);
  });
});

it('An idle queue shows as no job, unless somebody asks for the wait of its runner', async () => {
  const listed = async (job?: string): Promise<unknown[]> =>
    (await observer.jobs({ job })).answers.flatMap(({ value }) => value.jobs);
  await until('the runner waits', async () => (await listed('work.work-off')).length > 0);
  await until('no job is listed', async () => (await listed()).length === 0);
  expect((await observer.nodes()).answers[0]?.value.jobs).toBe(0);
});

describe('A failure', () => {
  it('is each timeout, whichever side notices it first', async () => {
    await failureOf(cluster.call('slow', {}, { timeout: 300 }));
    await failureOf(cluster.call('slow', {}, { messageTimeout: 300, retry: { timeout: 0 } }));
    expect((await some('slow', 2)).map(({ code }) => code)).toEqual(['timeout', 'deadline']);
  });

  it('is each failed item of a batch, with its own lines and arguments', async () => {
    const before = await done();
    for await (const _ of cluster.map('odd', [1, 2, 3, 4, 5], { batch: 5, partial: true }));
    const items = (await failures('odd')).map(({ args, lines }) => [args, lines]);
    expect(items.toReversed()).toEqual([
      ['2', ['item 2']],
      ['4', ['item 4']],
    ]);
    expect((await done()) - before).toBe(3);
  });

  it('shows its stack, causes, last lines and attempts, and is found by its trace and correlation id', async () => {
    const id = 'ab'.repeat(16);
    const trace = { traceparent: `00-${id}-${'cd'.repeat(8)}-01`, correlationId: 'order-17' };
    await failureOf(cluster.call('charge', { card: 42, lines: 1_000 }, { trace, retry: { job_failed: 1 } }));
    const [second, first] = await failures(id);
    expect(second).toMatchObject({
      where: expect.stringMatching(/failures\.mjs:13:\d+$/) as unknown,
      causes: [expect.stringContaining('The bank says no.')],
      args: '{ card: 42, lines: 1000 }',
      attempt: { number: 2, series: first?.ref },
    });
    expect([second?.lines?.length, second?.lines?.at(-1)]).toEqual([20, 'charging { line: 1000 }']);

    const output = await printed('order-17');
    for (const text of [id, 'failures.mjs:13:', 'The bank says no.', 'line: 1000', 'attempt 1 on a'])
      expect(output).toContain(text);
    expect(output).not.toMatch(/odd|The other attempts/);

    let role: 'observer' | 'operator' = 'operator';
    const page = dashboard({ observer, format: (text) => text.replaceAll('42', '##'), may: () => role });
    const ask = async (path: string): Promise<string> =>
      (await page.fetch(new Request(`http://localhost/api/${path}`))).text();
    const [found, shown] = [await ask('errors?search=order-17'), await ask(`failure?ref=${second?.ref}`)];
    role = 'observer';
    const observed = await ask(`failure?ref=${second?.ref}`);
    await page.close();
    expect(observed).toContain('was declined');
    expect(observed).not.toMatch(/"args"|"lines"/);
    expect(JSON.parse(found)).toMatchObject({ list: [{ job: 'charge', count: 2 }] });
    expect(JSON.parse(shown)).toMatchObject({
      failure: { args: '{ card: ##, lines: 1000 }' },
      attempts: { length: 2 },
    });
    expect(shown).not.toContain('card 42');
  });

  it('has the lines that its job has logged just before it exited', async () => {
    await failureOf(cluster.call('quits', {}));
    expect(await some('quits', 1)).toMatchObject([{ code: 'executor_lost', lines: ['first', 'last'] }]);
  });

  it('in the init of an actor has its line and causes, also for later messages', async () => {
    for (const _ of [1, 2]) await failureOf(cluster.actor('unborn', 'a').call('get'));
    const told = {
      where: expect.stringMatching(/failures\.mjs:\d+:\d+$/) as unknown,
      stack: expect.stringContaining('TypeError: There is no rate.') as unknown,
      causes: [expect.stringContaining('The file is empty.')],
    };
    expect(await some('unborn', 2)).toMatchObject([told, told]);
  });

  it('is a message for a handler that its actor does not have', async () => {
    await failureOf(cluster.actor('unborn', 'a').call('renamed'));
    expect(await failures('renamed')).toMatchObject([{ job: 'unborn.renamed', code: 'unknown_job' }]);
  });

  it('of a queued job names its attempt', async () => {
    const { id } = await cluster.queue('work').add('charge', { card: 7 }, { attempts: 1 });
    expect(await some(id, 1)).toMatchObject([{ attempt: { number: 1, of: 1, series: `work/${id}` } }]);
  });

  it('that is found by its reference shows ten other attempts, and counts the rest', async () => {
    const options = { attempts: 13, backoff: { first: 1, max: 1 } };
    const { id } = await cluster.queue('work').add('charge', { card: 8 }, options);
    const [last] = await some(id, 13);
    expect(await printed(String(last?.ref))).toMatch(
      /also failed +attempt 12 on a[^]*attempt 3 on a.*\n +and 2 more\n/,
    );
  });

  it.each([
    ['throws', 'job_failed', Infinity],
    ['uncaught', 'job_failed', Infinity],
    ['hangs', 'deadline', 500],
  ])('is a checkpoint that %s, once, and without the secrets of its run', async (how, code, timeout) => {
    const engine = new Engine(cluster, { run: `run-${how}`, secrets: { token: 'very-secret' } });
    engine.register('deploy', { args: { how }, ...(timeout < Infinity && { timeout }) });
    expect(await engine.execute().done.catch(resultOf)).toMatchObject({ status: 'failed' });
    const all = await failures();
    expect(all.slice(0, 2).filter(({ job, ref }) => job === 'deploy' && ref === all[0]?.ref)).toMatchObject([{ code }]);
    expect(JSON.stringify(all)).not.toContain('very-secret');
    const told = {
      message: '*** was refused.',
      lines: ['using ***'],
      where: expect.stringContaining('failures.mjs') as unknown,
    };
    expect(all[0]).toMatchObject(code === 'job_failed' ? { ...told, attempt: { series: `run-${how}/deploy` } } : {});
  });
});

it('The metrics count the same failures, and nothing of queues and runs', async () => {
  const page = await (await fetch(String(node.lines('ready')[0]?.['metrics']))).text();
  const counts = Array.from(page.matchAll(/^muster_jobs_failed_total{.*} (\d+)$/gm), ([, count]) => Number(count));
  expect(counts.reduce((sum, count) => sum + count)).toBe((await failures()).length);
  expect(page).toContain('muster_jobs_failed_total{muster_job="postpones"} 0');
  expect(page).not.toMatch(/muster_job="(work\.|runs\.|deploy\?)/);
});

it('A failure says so if later ones have pushed out its other attempts', async () => {
  const options = { attempts: 2, backoff: { first: 1, max: 1 } };
  const queued = await cluster.queue('work').add('charge', { card: 9 }, options);
  await failureOf(queued.result());
  const even = Array.from({ length: 100 }, () => 2);
  for await (const _ of cluster.map('odd', even, { batch: 100, partial: true }));
  expect(await printed(queued.id)).toContain('The other attempts did not fail, or their nodes no longer keep them.');
});
