// The dashboard's lists with 10,000 actors and 10,000 workflows. It prints how long each takes, from the step to its rows.
import { operate } from '@muster/coordinator';
import { serveDashboard } from '@muster/dashboard';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { browsedJobs, browsedProject, startBrowsed } from '../harness/browsed-service.ts';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { Lab } from '../harness/lab.ts';

const keys = `Array.from({ length: 100 }, (_, n) => String(10_000 + 100 * round + n))`;
const addCarts = `for (let round = 0; round < 100; round += 1)
  await Promise.all(${keys}.map((key) => cluster.actor('cart', key).call('add')))`;
/** Only their entries, since the list reads nothing else of a workflow that has ended. */
const listWorkflows = `for (let round = 0; round < 100; round += 1)
  await Promise.all(${keys}.map((key) =>
    cluster.actor('runs', '*').call('list', { name: 'run-' + key, status: 'completed', by: 'test', time: Number(key) })))`;

type Step = readonly [address: string, text: string];

const ofActors: readonly Step[] = [
  ['actors', 'cart/10099'],
  ['actors?page=100', 'cart/19999'],
  ['actors?search=17777', 'cart/17777'],
  ['actors?search=55', 'cart/10055'],
];
const ofWorkflows: readonly Step[] = [
  ['runs', 'run-19999'],
  ['runs?page=200', 'run-10000'],
  ['runs?search=17777', 'run-17777'],
];
const busiest: Step = ['actors?order=busiest', 'more are not listed'];

let browser: Browser;

async function expectLists(title: string, url: string, steps: readonly Step[]): Promise<void> {
  const { page, context } = await openPage(browser, `${url}#/clean-up`);
  await page.getByRole('heading', { level: 1 }).waitFor();
  const times: string[] = [];
  for (const [address, text] of steps) {
    const began = performance.now();
    await page.goto(`${url}#/${address}`);
    await expect
      .poll(() => page.locator('main').textContent(), { interval: 10, timeout: 10_000, message: address })
      .toContain(text);
    times.push(`${address} ${Math.round(performance.now() - began)} ms`);
  }
  console.log(`${title}: ${times.join(', ')}`);
  await context.close();
}

describe.skipIf(lacksBrowser)('Among 10,000, the dashboard finds any', () => {
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser.close());

  it('actor and workflow of a service, before and after its restart', async () => {
    const project = browsedProject();
    const { url, child } = await startBrowsed(project, `${addCarts}; ${listWorkflows}`);
    await expectLists('running', url, [...ofActors, busiest, ...ofWorkflows]);
    child.signal('SIGKILL');
    await child.gone('the first service');
    await expectLists('stored', (await startBrowsed(project, '')).url, [...ofActors, ...ofWorkflows]);
  });

  it.skipIf(lacksPostgres())('actor and workflow of another copy', async () => {
    const database = await startPostgres();
    onTestFinished(() => database.stop());
    const project = browsedProject();
    await startBrowsed(project, `${addCarts}; ${listWorkflows}`, { database: database.url });
    const { url } = await startBrowsed(project, '', { database: database.url, work: false });
    await expectLists('another copy', url, [...ofActors, busiest, ...ofWorkflows]);
  });

  it('actor of two nodes', async () => {
    const lab = new Lab({ spares: 0 });
    onTestFinished(() => lab.close());
    const nodes = (await lab.nodes(['a', 'b'], { jobs: browsedJobs })).map(({ address }) => address);
    const cluster = await lab.cluster(nodes);
    for (let first = 10_000; first < 20_000; first += 100)
      await Promise.all(Array.from({ length: 100 }, (_, n) => cluster.actor('cart', String(first + n)).call('add')));
    const observer = operate({ nodes, secret: lab.secret });
    const server = await serveDashboard({ observer, listen: '127.0.0.1:0', proxyChecksLogins: true });
    onTestFinished(async () => void (await Promise.all([server.close(), observer.close()])));
    await expectLists('two nodes', server.url, [...ofActors, busiest]);
  });
});
