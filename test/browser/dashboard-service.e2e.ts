import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { operatedProject, startOperated } from '../harness/operated-service.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const textAt = async (url: string): Promise<string> => (await fetch(url)).text();

describe.skipIf(lacksBrowser)('The dashboard of a Cluster.start service', { timeout: 120_000 }, () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());

  async function open(url: string): Promise<Page> {
    const { page, context } = await openPage(browser, url);
    onTestFinished(() => context.close());
    return page;
  }

  /** Presses a button, confirms it, and waits for the result. */
  async function act(page: Page, button: string, result: string, typed?: string): Promise<void> {
    await page.getByRole('button', { name: `${button} …`, exact: true }).click();
    if (typed !== undefined) await page.getByLabel(`Type ${typed} to confirm`).fill(typed);
    await page.locator('dialog .danger').click();
    await page.getByText(result).waitFor();
  }

  it('lets an operator find jobs and change one or all that match, and keeps its own polls out of Requests', async () => {
    const { url } = await startOperated(
      operatedProject(),
      `await Promise.all(Array.from({ length: 130 }, (_, n) =>
         work.add('mail', { to: 'ann' }, { id: 'm-' + n, key: n < 30 ? 'acme' : 'other', delay: 600_000 })));
       await work.add('linger', {}, { id: 'slow' });
       await work.add('throttled', {}, { key: 'busy' });
       await (await work.add('resize', {}, { id: 'bad' })).result().catch(() => undefined);`,
    );
    const page = await open(`${url}#/queues/work?state=delayed&job=mail`);
    await page.getByText('130 jobs, the newest first').waitFor();
    await page.getByRole('link', { name: 'Next' }).click();
    await page.getByText('m-0', { exact: true }).waitFor();
    expect(await page.locator('tbody tr').count()).toBe(30);
    await page.getByLabel('Search jobs').fill('M-129');
    await page.getByText('1 job, the newest first').waitFor();
    expect(page.url()).toBe(`${url}#/queues/work?state=delayed&job=mail&search=M-129`);
    await act(page, 'Run now', '1 job brought forward.');
    await page.goto(`${url}#/queues/work?state=delayed&key=acme`);
    await act(page, 'Cancel all', '30 jobs cancelled.', '30');
    await page.goto(`${url}#/queues/work?state=cancelled&search=m-2`);
    await act(page, 'Remove all', '11 jobs removed.');
    await page.goto(`${url}#/queues/work?state=cancelled`);
    await act(page, 'Retry all', '19 jobs retried.');
    await page.getByRole('link', { name: 'completed 20' }).waitFor();
    await page.getByRole('link', { name: 'delayed 99' }).waitFor();

    await page.goto(`${url}#/queues/work?id=slow`);
    await page.getByText(/Attempt on .*running/).waitFor();
    expect(await page.getByRole('button', { name: 'Remove' }).getAttribute('title')).toContain('Cancel it first');
    await act(page, 'Cancel', '1 job cancelled.');
    await act(page, 'Retry', '1 job retried.');
    await page.goto(`${url}#/jobs?search=linger`);
    await act(page, 'Kill', '1 job killed.');
    await page.goto(`${url}#/queues/work?show=schedules`);
    await page.getByRole('row', { name: /yearly mail .* in \d+ d/ }).waitFor();
    await page.getByText('1 key held').waitFor();
    await act(page, 'Pause', 'No job of work starts');

    await textAt(new URL('/ping', url).href);
    for (const name of ['runs', 'pipelines', 'actors', 'errors', 'queues']) await textAt(`${url}api/${name}`);
    const { list } = JSON.parse(await textAt(`${url}api/requests`)) as { list: { job: string }[] };
    expect(list.map(({ job }) => job)).toEqual(['ping']);
  });

  it('changes only the jobs that were counted in the question, whichever match by the time of the answer', async () => {
    const project = operatedProject();
    const { url } = await startOperated(
      project,
      `const fail = async (id) => (await work.add('resize', {}, { id })).result().catch(() => undefined);
       await fail('seen');
       await work.add('mail', {}, { id: 'older', key: 'acme', delay: 600_000 });
       void (async () => {
         await whenThere('fail');
         await fail('unseen');
         await work.pause();
         await Promise.all(Array.from({ length: 300 }, (_, n) => work.add('mail', {}, { id: 'm-' + n, key: 'acme' })));
         writeFileSync('failed', 'yes');
         await whenThere('swap');
         await work.runNow('older');
         await work.cancel('m-0');
         writeFileSync('swapped', 'yes');
       })();`,
    );
    const page = await open(`${url}#/queues`);
    await page.getByRole('button', { name: 'Retry all' }).click();
    await page.getByText('Retry: 1 failed job of work?').waitFor();
    project.write('fail');
    await project.read('failed');
    await page.locator('dialog .danger').click();
    await expect.soft(page.locator('.toast').innerText()).resolves.toContain('1 job retried.');

    await page.goto(`${url}#/queues/work?state=waiting&key=acme`);
    await page.getByText('300 jobs, the newest first').waitFor();
    await page.getByRole('button', { name: 'Remove all' }).click();
    await page.getByLabel('Type 300 to confirm').fill('300');
    expect.soft(await page.getByRole('dialog').innerText()).toContain('with the key "acme"');
    project.write('swap');
    await project.read('swapped');
    await page.locator('dialog .danger').click();
    expect(await page.getByText(/jobs removed/).innerText()).toContain('299 jobs removed.');
    await page.getByText('older', { exact: true }).waitFor();
  });

  it('shows the data of jobs only to operators and through format, and fits long texts and bad addresses', async () => {
    const { url, observerUrl } = await startOperated(
      operatedProject(),
      `await (await work.add('mail', { to: 'ann-secret' }, { id: 'good', key: 'ann-secret' })).result();
       const long = await work.add('resize', { file: 'cat.png', why: 'x'.repeat(5_000) }, { id: 'bad', key: 'k'.repeat(200) });
       await long.result().catch(() => undefined);`,
    );
    const question = 'api/queued-jobs?queue=work&id=good';
    // Together, so that the second would find the answer to the first in the cache.
    const [full, plain] = await Promise.all([textAt(url + question), textAt(observerUrl + question)]);
    expect([full.match(/ann-\*\*\*/g)?.length, full.includes('secret')]).toEqual([5, false]);
    expect(plain).toContain('"state":"completed"');
    expect(plain).not.toContain('ann-');
    expect(await textAt(`${observerUrl}api/queued-jobs?queue=work&search=ann-`)).toContain('"total":0');
    expect.soft(await textAt(`${observerUrl}api/queued-jobs?queue=work&search=ann-secret`)).toContain('"total":0');
    expect(await textAt(`${observerUrl}api/queued-jobs?queue=work&key=ann-secret`)).toContain(
      'Only those who see keys',
    );
    expect(await textAt(new URL(`/open/${question}`, url).href)).toBe(full);

    const page = await open(`${observerUrl}#/queues/work?id=bad`);
    await page.getByText('Only operators see arguments').waitFor();
    expect(await page.getByRole('button', { name: 'Retry' }).getAttribute('title')).toContain('only an operator');
    await page.goto(`${url}#/queues/work?id=bad`);
    await page.getByRole('region', { name: 'Arguments' }).getByText('cat.png').waitFor();
    for (const width of [1440, 360])
      for (const view of ['queues', 'queues/work', 'queues/work?id=bad', 'errors']) {
        await page.setViewportSize({ width, height: 800 });
        await page.goto(`${url}#/${view}`);
        await page.getByText('xxxxxxxx').first().waitFor();
        const extra = await page.evaluate<number>('document.documentElement.scrollWidth - innerWidth');
        expect([view, width, extra]).toEqual([view, width, 0]);
      }
    for (const address of ['#%', '#/queues/%E0', '#/constructor']) {
      await page.goto(url + address);
      await page.getByRole('link', { name: 'Go to the overview' }).click();
      await page.getByRole('heading', { name: 'Task stream' }).waitFor();
    }
  });

  it('says since when it is stale or cut off, and muster dashboard follows a restart', { tags: 'long' }, async () => {
    const project = operatedProject();
    const { url, child } = await startOperated(project, "await work.add('mail', { to: 'ann' }, { id: 'kept' });");
    const flags = ['--listen', '127.0.0.1:0', '--show-job-data'];
    const command = project.node([join(root, 'lib/cli/bin/muster.js'), 'dashboard', ...flags]);
    const page = await open(`${url}#/queues`);
    await page.getByText('yearly').waitFor();
    await page.route('**/api/queues*', (route) => route.abort());
    await page.getByText(/Out of date: this is the state of .*\d/).waitFor();
    await page.goto(`${url}#/`);
    await page.getByText('The node is healthy').waitFor();
    const address = await until('the command listens', () => /http\S+/.exec(command.output)?.[0], 60_000);
    const outside = await open(`${address}#/queues/work?id=kept`);
    await outside.getByRole('region', { name: 'Arguments' }).waitFor();

    // A frozen service closes no connection.
    child.signal('SIGSTOP');
    await page.getByText(/Cut off from the server since .*\d/).waitFor();
    expect(await page.getByText('healthy').count()).toBe(0);
    child.signal('SIGKILL');
    await outside.getByText('Out of date').waitFor();
    await startOperated(project, '');
    await outside.getByText('Out of date').waitFor({ state: 'detached', timeout: 60_000 });
    await outside.getByText('Healthy').waitFor();
  });

  it.skipIf(lacksPostgres())('shows the same queue in each copy', { tags: 'long' }, async () => {
    const project = operatedProject();
    const options = { database: await newDatabase(await lazyServer()) };
    const first = await startOperated(project, "await work.add('mail', {}, { id: 'a', delay: 600_000 });", options);
    const second = await startOperated(project, '', options);
    const one = await open(`${first.url}#/queues/work`);
    await act(await open(`${second.url}#/queues/work?id=a`), 'Cancel', '1 job cancelled.');
    await one.getByRole('row', { name: /mail cancelled/ }).waitFor();
  });
});
