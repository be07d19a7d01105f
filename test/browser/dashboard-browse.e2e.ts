// Actors, workflows and earlier failures in the dashboard. With SCREENSHOTS=FOLDER, it saves each view, wide and narrow.
import { rmSync } from 'node:fs';
import { operate } from '@muster/coordinator';
import { serveDashboard } from '@muster/dashboard';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { browsedJobs, browsedProject, startBrowsed } from '../harness/browsed-service.ts';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { Lab } from '../harness/lab.ts';

let browser: Browser;
const patience = { timeout: 20_000 };

async function open(url: string): Promise<Page> {
  const { page, context } = await openPage(browser, url);
  onTestFinished(() => context.close());
  return page;
}

/** The first two cells of each row. */
function rowsOf(page: Page): Promise<string[]> {
  return page
    .locator('tbody tr')
    .evaluateAll((rows) => rows.map(({ children: [name, state] }) => `${name?.textContent} ${state?.textContent}`));
}

function expectRows(page: Page, rows: readonly unknown[]): Promise<void> {
  return expect.poll(() => rowsOf(page), patience).toEqual(rows);
}

function expectSteps(page: Page, states: readonly string[]): Promise<void> {
  const read = async (): Promise<string[]> =>
    (await page.locator('.steps > li > span:nth-child(3)').allTextContents()).map((text) => text.split(',')[0] ?? '');
  return expect.poll(read, patience).toEqual(states);
}

/** Waits until the button is enabled, and confirms its question. */
async function press(page: Page, button: string): Promise<void> {
  await page.getByRole('button', { name: `${button} …` }).click();
  await page.getByRole('dialog').getByRole('button', { name: button, exact: true }).click();
}

async function expectToFit(page: Page, name: string): Promise<void> {
  const folder = process.env['SCREENSHOTS'];
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    if (folder !== undefined) await page.screenshot({ path: `${folder}/${name}-${width}.png` });
    const beyond = '[...document.querySelectorAll("html, .scroll")].map((one) => one.scrollWidth - one.clientWidth)';
    await expect.poll(async () => Math.max(...(await page.evaluate<number[]>(beyond)))).toBe(0);
  }
}

describe.skipIf(lacksBrowser)('The dashboard', () => {
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser.close());

  it('of a restarted service finds stored actors without starting them, page by page', { tags: 'long' }, async () => {
    const project = browsedProject();
    const before = project.start(`
      const keys = [...Array.from({ length: 130 }, (_, n) => 'c' + String(n).padStart(3, '0')), 'b'.repeat(500)];
      await Promise.all(keys.map((key) => cluster.actor('cart', key).call('add')));
      await cluster.actor('cart', 'c001').delete();
      await cluster.actor('index', 'Shoes').call('add');
      await cluster.close();`);
    await before.gone('the first service', 60_000);
    const { url } = await startBrowsed(
      project,
      `await cluster.actor('cart', 'c129').call('add'); await cluster.actor('room', 'c129').call('add')`,
    );
    const page = await open(`${url}#/actors`);
    const stored = (from: number, to: number): string[] =>
      Array.from({ length: to - from }, (_, n) => `cart/c${String(from + n).padStart(3, '0')} stored`);
    await expectRows(page, [`cart/${'b'.repeat(500)} stored`, 'cart/c000 stored', ...stored(2, 100)]);
    await expectToFit(page, 'actors');
    await page.getByRole('link', { name: 'Next' }).click();
    await expectRows(page, [...stored(100, 129), 'cart/c129 ready', 'room/c129 ready']);
    expect(await page.getByRole('link', { name: 'Next' }).count()).toBe(0);

    await page.getByLabel('Search actors').fill('C04');
    await expectRows(page, stored(40, 50));
    await expectRows(await open(page.url()), stored(40, 50));
    await page.getByLabel('Search actors').fill('Shoes');
    await expectRows(page, ['index/Shoes stored']);
    await page.goto(`${url}#/actors?order=busiest&search=/c`);
    await expectRows(page, ['cart/c129 ready', 'room/c129 ready']);
  });

  it(
    'shows a failed step after a kill, resumes its workflow, and cancels and pauses another',
    { tags: 'long' },
    async () => {
      const project = browsedProject();
      project.write('broken');
      const { child } = await startBrowsed(
        project,
        `for (const name of ['release-1', 'release-2', 'foreign']) await engineOf(name).execute().done.catch(() => {});
      await Promise.all(Array.from({ length: 50 }, (_, n) =>
        new Engine(cluster, { run: 'build-' + n }).register('build').execute().done))`,
      );
      child.signal('SIGKILL');
      await child.gone('the first service');
      const { url } = await startBrowsed(project, '');
      const page = await open(`${url}#/runs?page=9`);
      await page.getByText('Page 9 of 2').waitFor();
      expect.soft(await page.locator('.empty').textContent()).toBe('The list ends before this page.');
      await page.getByRole('link', { name: 'First' }).click();
      await page.getByText('Page 1 of 2').waitFor();
      await page.getByRole('link', { name: 'Next' }).click();
      await expectRows(page, ['foreign failed', 'release-2 failed', 'release-1 failed']);
      await expectToFit(page, 'workflows');
      await page.getByRole('link', { name: 'failed 3' }).click();
      await page.getByLabel('Search workflows').fill('ASE-1');
      await expectRows(page, ['release-1 failed']);

      await page.getByRole('link', { name: 'release-1' }).click();
      await expectSteps(page, ['done', 'failed', 'not completed']);
      await page.locator('.cause .bad', { hasText: 'The disk of [mail] is full' }).waitFor();
      await page.getByText('Stack').click();
      expect(await page.content()).not.toContain('ann@example.com');
      await expectToFit(page, 'workflow');
      rmSync(project.path('broken'));
      await press(page, 'Resume');
      await expectSteps(page, ['done', 'done', 'done']);
      expect(await page.locator('.cause').count()).toBe(0);

      project.write('slow');
      await page.goto(`${url}#/runs/release-2`);
      await press(page, 'Resume');
      await expectSteps(page, ['done', 'running', 'waiting']);
      const refused = await fetch(`${url}observer/api/run`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'sec-fetch-site': 'same-origin' },
        body: JSON.stringify({ run: 'release-2', op: 'cancel' }),
      });
      expect(refused.status).toBe(403);
      await press(page, 'Cancel');
      await page.locator('.state', { hasText: 'cancelled' }).waitFor();
      await press(page, 'Resume');
      await expectSteps(page, ['done', 'running', 'waiting']);
      await press(page, 'Pause');
      await page.getByText('release-2 pauses when').waitFor();
      rmSync(project.path('slow'));
      await page.locator('.state', { hasText: 'paused' }).waitFor();

      await page.goto(`${url}#/runs/foreign`);
      await page.getByTitle(/lacks the steps of this workflow/).waitFor();
      for (const name of ['nothing', '*']) {
        await page.goto(`${url}#/runs/${name}`);
        await page.getByText('There is no workflow of this name.').waitFor();
      }
    },
  );

  it('refuses a pause that nothing would end, hides keys through format, and lists no internal requests', async () => {
    const project = browsedProject();
    project.write('slow');
    const { url } = await startBrowsed(
      project,
      `await cluster.queue('work').add('release', 'release-queued');
      await new Engine(cluster, { run: 'foreign' }).register('install').execute().accepted;
      whenThere('call').then(() => cluster.actor('cart', 'ann@example.com').call('add')).then(() => writeFileSync('called', 'yes'))`,
    );
    const send = async (run: string, op: string): Promise<string> => {
      const headers = { 'content-type': 'application/json', 'sec-fetch-site': 'same-origin' };
      const answer = await fetch(`${url}api/run`, { method: 'POST', headers, body: JSON.stringify({ run, op }) });
      return `${answer.status} ${await answer.text()}`;
    };
    const page = await open(`${url}#/runs/release-queued`);
    await expectSteps(page, ['done', 'running', 'waiting']);
    expect.soft(await page.getByRole('button', { name: 'Pause' }).getAttribute('title')).toMatch(/Cancel it instead/);
    expect.soft(await send('release-queued', 'pause')).toMatch(/^400 .*Cancel it instead/);
    expect.soft(await send('foreign', 'pause')).toMatch(/^400 .*lacks the steps/);
    expect.soft(await send('nothing', 'cancel')).toMatch(/^400 /);
    expect.soft(await page.locator('a[href^="#/queues/work?id="]').count()).toBe(1);
    await page.goto(`${url}#/jobs`);
    await page
      .getByRole('link', { name: /^queues-/ })
      .first()
      .click();
    await page.getByRole('button', { name: 'Kill all' }).click();
    expect.soft(await page.getByRole('dialog').textContent()).toContain('A queued job starts again');

    project.write('call');
    await project.read('called');
    const observed = async (path: string): Promise<string> => (await fetch(`${url}observer/api/${path}`)).text();
    for (const path of ['actors', 'tree', 'requests']) expect.soft(await observed(path)).toContain('[mail]');
    const { list } = JSON.parse(await observed('requests')) as { list: { job: string }[] };
    expect(list.map(({ job }) => job).filter((job) => /\$|^runs\./.test(job))).toEqual([]);
  });

  it('shows a workflow as interrupted after a kill, cancels and resumes it', async () => {
    const project = browsedProject();
    project.write('slow');
    const { child } = await startBrowsed(
      project,
      `const handle = engineOf('release').execute();
      await new Promise((resolve) => handle.on('step', ({ name, state }) => name === 'install' && state === 'running' && resolve()));
      await handle.accepted`,
    );
    child.signal('SIGKILL');
    await child.gone('the first service');
    rmSync(project.path('slow'));
    const page = await open(`${(await startBrowsed(project, '')).url}#/runs`);
    await expectRows(page, ['release interrupted']);
    await page.getByRole('link', { name: 'release' }).click();
    await expectSteps(page, ['done', 'not completed', 'not completed']);
    await press(page, 'Cancel');
    await page.locator('.state', { hasText: 'cancelled' }).waitFor();
    await press(page, 'Resume');
    await expectSteps(page, ['done', 'done', 'done']);
  });

  it.skipIf(lacksPostgres())(
    'of each copy shows the same, and resumes a workflow through its queued job',
    { tags: 'long' },
    async () => {
      const database = await startPostgres();
      onTestFinished(() => database.stop());
      const project = browsedProject();
      project.write('broken');
      const options = { database: database.url };
      const first = await startBrowsed(
        project,
        `await cluster.actor('cart', 'ann').call('add');
      await (await cluster.queue('work').add('release', 'queued', { attempts: 1 })).result().catch(() => {})`,
        options,
      );
      const rooms = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'];
      const code = `for (const key of ${JSON.stringify(rooms)}) await cluster.actor('room', key).call('add')`;
      const second = await startBrowsed(project, code, options);
      const idle = await startBrowsed(project, '', { ...options, work: false });
      const page = await open(first.url);
      for (const { url } of [first, second, idle]) {
        await page.goto(`${url}#/actors`);
        await expectRows(page, [expect.stringMatching(/^cart\/ann /), ...rooms.map((key) => `room/${key} ready`)]);
        await page.goto(`${url}#/runs`);
        await expectRows(page, ['queued failed']);
        await page.goto(`${url}#/runs/queued`);
        await expectSteps(page, ['done', 'failed', 'waiting']);
      }
      rmSync(project.path('broken'));
      await press(page, 'Resume');
      await page.getByText('Its job in the queue work is retried.').waitFor();
      await expectSteps(page, ['done', 'done', 'done']);
    },
  );

  it('of nodes counts and lists earlier failures, and merges the actors of all nodes', { tags: 'long' }, async () => {
    const lab = new Lab({ spares: 0 });
    onTestFinished(() => lab.close());
    const nodes = (await lab.nodes(['a', 'b'], { jobs: browsedJobs })).map(({ address }) => address);
    const cluster = await lab.cluster(nodes);
    for (let round = 0; round < 6; round += 1) {
      await expect(cluster.call('broken')).rejects.toThrow('on fire');
      for (let call = 0; call < 3; call += 1) await cluster.call('fine');
    }
    const observer = operate({ nodes, secret: lab.secret });
    const server = await serveDashboard({ observer, listen: '127.0.0.1:0', proxyChecksLogins: true });
    onTestFinished(async () => void (await Promise.all([server.close(), observer.close()])));
    const page = await open(server.url);
    await page.getByText('25 % of all jobs fail: 6 in the last minute').waitFor();
    const failures = page.getByRole('region', { name: 'Failures' });
    await failures.getByText('6 failed attempts since the nodes were started').waitFor();
    await failures.getByText('The printer is on fire').waitFor();
    await expectToFit(page, 'overview');

    const keys = Array.from({ length: 250 }, (_, n) => String(100 + n));
    await Promise.all(keys.map((key) => cluster.actor('cart', key).call('add')));
    await page.goto(`${server.url}#/actors`);
    for (const from of [0, 100, 200]) {
      if (from > 0) await page.getByRole('link', { name: 'Next' }).click();
      await expectRows(
        page,
        keys.slice(from, from + 100).map((key) => `cart/${key} ready`),
      );
    }
  });
});
