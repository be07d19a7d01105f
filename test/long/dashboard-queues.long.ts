// Times the dashboard's lists and searches with 10,000 queued jobs. With SCREENSHOTS=FOLDER, it also saves pictures of the views.
import { join } from 'node:path';
import { it, onTestFinished } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { operatedProject, startOperated } from '../harness/operated-service.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const fill = `
  await (await work.add('mail', { to: 'ann@example.com' }, { id: 'sent' })).result();
  for (const [id, why] of [['short', 'no such format'], ['long', 'x'.repeat(5_000)]])
    await (await work.add('resize', { file: 'cat.png', why }, { id })).result().catch(() => undefined);
  await work.pause();
  await Promise.all(Array.from({ length: 10_000 }, (_, n) =>
    work.add(n % 2 ? 'mail' : 'ping', { to: 'ann' }, { id: 'order-' + n, key: 'customer-' + (n % 50) })));`;

/** Addresses, each with a text that only its answer has. */
const lists = {
  queues: 'Failed lately',
  'queues/work': '10,003 jobs',
  'queues/work?state=waiting': '10,000 jobs',
  'queues/work?state=waiting&page=100': 'order-42',
  'queues/work?job=mail': '5,001 jobs',
  'queues/work?key=customer-7': '200 jobs',
  'queues/work?search=order-99': '111 jobs',
  'queues/work?id=short': 'Attempt on',
};
const pictured = [
  '',
  'queues',
  'queues/work?state=failed',
  'queues/work?id=long',
  'queues/work?id=sent',
  'jobs',
  'errors',
  'requests',
  'actors',
  'node/n1',
  'tree',
  'clean-up',
];

it.skipIf(lacksBrowser)(
  'The dashboard lists, searches and changes 10,000 queued jobs',
  { timeout: 300_000 },
  async () => {
    const project = operatedProject();
    const { url } = await startOperated(project, fill);
    // Only those who see keys can filter by one.
    const words = ['dashboard', '--listen', '127.0.0.1:0', '--show-job-data'];
    const command = project.node([join(root, 'lib/cli/bin/muster.js'), ...words]);
    const outside = await until('the command listens', () => /http\S+/.exec(command.output)?.[0], 60_000);
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, url);
    const times: string[] = [];
    const timed = async (what: string, step: () => Promise<unknown>, text: string): Promise<void> => {
      const begun = performance.now();
      await step();
      const shows = `document.body.textContent.includes(${JSON.stringify(text)})`;
      await until(`the page shows ${text}`, () => page.evaluate<boolean>(shows), 120_000);
      times.push(`${what}: ${Math.round(performance.now() - begun)} ms`);
    };
    for (const [where, base] of Object.entries({ 'through a node': outside, 'in the service': url })) {
      await page.goto(base);
      await page.getByText('The node is healthy').waitFor();
      for (const [view, text] of Object.entries(lists))
        await timed(`${where}, ${view}`, () => page.goto(`${base}#/${view}`), text);
    }
    const folder = process.env['SCREENSHOTS'];
    for (const [at, view] of folder === undefined ? [] : pictured.entries()) {
      await page.goto(`${url}#/${view}`);
      await page.getByText('Asking').first().waitFor({ state: 'detached' });
      for (const width of [390, 1280]) {
        await page.setViewportSize({ width, height: 720 });
        await page.screenshot({ path: `${folder}/${width}-${at}.png` });
      }
    }
    for (const [state, verb, result] of [
      ['waiting', 'Cancel', 'cancelled'],
      ['cancelled', 'Retry', 'retried'],
      ['waiting', 'Remove', 'removed'],
    ]) {
      await page.goto(`${url}#/queues/work?state=${state}`);
      await page.getByRole('button', { name: `${verb} all` }).click();
      await page.getByLabel('Type 10,000 to confirm').fill('10000');
      await timed(`${verb} all`, () => page.locator('dialog .danger').click(), `10,000 jobs ${result}`);
    }
    console.log(times.join('\n'));
  },
);
