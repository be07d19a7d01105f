import { fileURLToPath } from 'node:url';
import { operate } from '@muster/coordinator';
import { dashboard, serveDashboard, type Role } from '@muster/dashboard';
import { afterAll, describe, expect, it } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/operated-queue.mjs', import.meta.url));
const lab = new Lab({ spares: 0 });
const node = await lab.node('a', { jobs, args: ['--health-port', '0', '--peers', 'none'] });
const cluster = await lab.cluster([node.address]);
const operator = operate({ nodes: [node.address], secret: lab.secret, role: 'operator' });
afterAll(async () => {
  await operator.close();
  await lab.close();
});

const command = (...words: readonly string[]): Promise<string> =>
  codeAndText('queue', '--nodes', node.address, '--secret', lab.secretFile, ...words);

const json = async (...words: readonly string[]): Promise<unknown> =>
  JSON.parse((await command(...words, '--json')).replace(/^0 /, ''));

/** Adds a job, and waits until it has failed. */
async function failed(queue: string, file: string, key?: string): Promise<string> {
  const job = await cluster.queue(queue).add('broken', { file }, { key, attempts: 1 });
  await expect(job.result()).rejects.toMatchObject({ code: 'failed' });
  return job.id;
}

describe('`muster queue`', () => {
  const uploads = cluster.queue('uploads');

  it('shows all queues, and one with its nodes and schedules', async () => {
    await until('the node works the queue off', async () => (await uploads.stats()).nodes.length === 1);
    expect(await command()).toMatch(/^0 QUEUE +WAITING.*\nmails +0 .*\nuploads +0 .*\n$/);
    expect(await command('uploads')).toMatch(
      /\nNODE +RUNNING\na +0\n\nSCHEDULE.*\nyearly +echo +\d{4}-02-29T03:00:00Z/,
    );
  });

  it('adds a job, and shows it with values that JSON lacks', async () => {
    const id = (await command('uploads', 'add', 'echo', '{"n":1}')).slice(2, -1);
    expect(await uploads.result(id)).toEqual({ n: 1 });
    const odd = await uploads.add('echo', new Map([['n', 1n]]));
    await odd.result();
    expect(await json('uploads', 'show', odd.id)).toMatchObject({ state: 'completed', result: [['n', '1']] });
  });

  it('lists failed jobs, shows their stacks and log lines without control characters, and retries them', async () => {
    const [one, other] = [await failed('uploads', '\u001b[2J.png', 'ann'), await failed('uploads', 'b.png')];
    expect(await command('uploads', 'list', '--key', 'ann')).toMatch(
      /^0 ID.*\n\S+ +broken +ann +failed .*read ·\[2J.*\n$/,
    );
    const newest = await json('uploads', 'list', '--state', 'failed', '--limit', '1');
    expect(newest).toMatchObject({ jobs: [{ id: other }], hasMore: true });
    const shown = await command('uploads', 'show', one);
    expect(shown).toMatch(/Attempt on a .*failed.*read ·\[2J.*operated-queue\.mjs/s);
    expect(shown).toMatch(/\nLog:\n.* opening ·\[2J\.png .*page.*7/);
    expect(await command('uploads', 'pause')).toMatch(/^0 /);
    expect(await command('uploads', 'retry', one)).toMatch(/^0 /);
    expect(await command('uploads', 'retry-all')).toBe('0 Retried 1 failed job.\n');
    expect(await uploads.stats()).toMatchObject({ isPaused: true, waiting: 2, failed: 0 });
    expect(await command('uploads', 'resume')).toMatch(/^0 /);
    await until('both have failed again', async () => (await uploads.stats()).failed === 2);
  });

  it('cancels and removes a job, and says why it cannot', async () => {
    const { id } = (await json('uploads', 'add', 'echo', '--delay', '3600000')) as { id: string };
    expect(await command('uploads', 'remove', id)).toMatch(/^1 .*delayed: cancel it first/);
    expect(await command('uploads', 'cancel', id)).toMatch(/^0 /);
    expect(await command('uploads', 'remove', id)).toMatch(/^0 /);
    expect(await command('uploads', 'remove', id)).toMatch(/^1 .*has no job/);
  });

  it('runs a delayed job now, and removes jobs by a filter and a schedule', async () => {
    const add = (key: string) => uploads.add('echo', key, { key, delay: 3_600_000 });
    const [job] = await Promise.all([add('kept'), add('gone'), add('gone')]);
    expect(await json('uploads', 'remove-all', '--state', 'delayed', '--key', 'gone')).toEqual({ removed: 2 });
    await command('uploads', 'run-now', job.id);
    expect(await job.result()).toBe('kept');
    await uploads.schedule('ada', { job: 'echo', cron: '0 3 29 2 *' });
    expect(await command('uploads', 'unschedule', 'ada')).toMatch(/^0 /);
    expect(await command('uploads', 'unschedule', 'ada')).toMatch(/^2 /);
  });

  it.each([
    ['upload', 'no queue "upload"; they have mails, uploads'],
    ['uploads add ehco', '"ehco"'],
    ['uploads add echo {n:1}', 'must be JSON'],
    ['uploads cancel', 'muster queue NAME cancel ID'],
    ['uploads retry-all --state cancelled', '--state is an option of list'],
  ])('refuses "%s" as wrong use', async (words, text) => {
    const said = await command(...words.split(' '));
    expect([said[0], said]).toEqual(['2', expect.stringContaining(text)]);
  });
});

it('The node that has a queue shows its metrics', async () => {
  await failed('mails', 'counted');
  await until('the process of the queue has reported', async () => {
    const page = await (await fetch(String(node.lines('ready')[0]?.['metrics']))).text();
    return [
      /^muster_queue_jobs{queue="mails",state="failed"} [1-9]/m,
      /^muster_queue_jobs_failed_total{queue="mails"}/m,
    ].every((line) => line.test(page));
  });
});

it('Messages to a queue are neither in the events of its node nor in the metrics of a service', async () => {
  const events = async (): Promise<string> => JSON.stringify((await operator.events()).answers);
  await events();
  await failed('mails', 'told');
  expect(await events()).toContain('"job":"broken"');
  expect((await events()) + JSON.stringify(cluster.metrics().families)).not.toContain('"mails.');
});

describe('The dashboard', () => {
  const mails = cluster.queue('mails');

  it('shows errors of queued jobs only as `format` says, and lets only operators change a queue', async () => {
    const id = await failed('mails', 'private.png', 'private-key');
    let role: Role = 'observer';
    const page = dashboard({ observer: operator, operator, cluster, may: () => role, format: () => 'hidden' });
    const shown = await (await page.fetch(new Request('http://here.test/api/queues'))).text();
    expect(shown).toMatch(new RegExp(`"id":"${id}"[^}]*"error":"hidden"`));
    expect(shown).not.toContain('private');
    const opened = await (
      await page.fetch(new Request(`http://here.test/api/queued-jobs?queue=mails&id=${id}`))
    ).text();
    expect([opened.includes('"stack":"hidden"'), opened.includes('private')]).toEqual([true, false]);
    const act = async (fields: object, action = 'queue'): Promise<number> => {
      const headers = { 'content-type': 'application/json', host: 'here.test', origin: 'http://here.test' };
      const body = JSON.stringify({ queue: 'mails', ...fields });
      return (await page.fetch(new Request(`http://here.test/api/${action}`, { method: 'POST', headers, body })))
        .status;
    };
    expect(await act({ op: 'pause' })).toBe(403);
    role = 'operator';
    expect([await act({ op: 'pause', queue: 'echo' }), await act({ op: 'retry' })]).toEqual([400, 400]);
    const jobs = [[id, Number((await mails.get(id))?.endedAt)]];
    expect([await act({ op: 'pause' }), await act({ op: 'retry', jobs, state: 'failed' }, 'change-jobs')]).toEqual([
      200, 200,
    ]);
    expect(await mails.stats()).toMatchObject({ isPaused: true, waiting: 1 });
    expect(await act({ op: 'resume' })).toBe(200);
    await page.close();
  });

  it.skipIf(lacksBrowser)(
    'shows queues also outside a service, opens their jobs, counts those that wait, and folds unused views away',
    { tags: 'long' },
    async () => {
      await failed('uploads', 'seen.png');
      const service = await serveDashboard({ observer: operator, listen: '127.0.0.1:0' });
      const browser = await startBrowser();
      try {
        const { page, complaints } = await openPage(browser, `${service.url}#/queues`);
        const section = page.getByRole('region', { name: 'uploads' });
        await section.getByText('cannot read seen.png').waitFor();
        expect(await section.textContent()).toContain('yearly');
        expect([await section.getByRole('button', { disabled: false }).count(), complaints]).toEqual([0, []]);
        await section.getByRole('link', { name: 'broken' }).first().click();
        expect(await page.locator('.attempt').first().textContent()).toMatch(
          /Attempt on a .*failed.*seen\.png.*operated-queue\.mjs/s,
        );
        await until('nothing waits', async () => (await mails.stats()).waiting === 0);
        await mails.pause();
        await Promise.all(Array.from({ length: 17 }, () => mails.add('echo')));
        await page.getByRole('link', { name: 'Overview', exact: true }).click();
        await page.locator('figure', { hasText: /Jobs waiting\s*17/ }).waitFor();
        expect(await page.locator('nav').textContent()).toMatch(/Clean-upQueuesPartsMore$/);
        await page.getByRole('button', { name: 'More', exact: true }).click();
        await page.getByRole('link', { name: 'Actors' }).waitFor();
      } finally {
        await browser.close();
        await service.close();
      }
    },
  );
});

it('`muster queue` begins no second queue on a node that is named without the one that keeps it', async () => {
  await until('the queue has begun', async () => (await cluster.queue('uploads').stats()).nodes.length > 0);
  const other = await lab.node('b', { jobs, args: ['--peers', node.address] });
  // On a busy machine, the time can be over before the new node has answered.
  await until('the command says why it adds nothing', async () => {
    const said = await command('uploads', 'add', 'echo', '--nodes', other.address, '--timeout', '3000');
    expect(said).toMatch(/^1 /);
    return /List all nodes|is not among the nodes/.test(said);
  });
});

it('`muster errors` lists neither a child that asks for later nor its queued parent', async () => {
  const uploads = cluster.queue('uploads');
  await uploads.resume();
  const { id } = await uploads.add('through', 'throttled');
  await until('it has asked for later', async () => (await uploads.get(id))?.state === 'delayed');
  await failed('uploads', 'c.png');
  const listed = await codeAndText('errors', '--nodes', node.address, '--secret', lab.secretFile);
  expect(listed).toContain('broken');
  expect(listed).not.toMatch(/through|throttled/);
});
