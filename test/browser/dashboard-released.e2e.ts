import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { operate } from '@muster/coordinator';
import { dashboard } from '@muster/dashboard';
import { expect, it, onTestFinished } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease, releasedBuild } from '../harness/released-build.ts';
import { until } from '../harness/wait.ts';

it.skipIf(lacksBrowser || lacksRelease(lastRelease))(
  'The dashboard shows and retries the jobs of a queue of 0.6, and selects none by a search that the queue would ignore',
  async () => {
    const { worker: command, jobs } = await releasedBuild();
    const lab = new Lab({ spares: 0 });
    onTestFinished(() => lab.close());
    const nodes = [(await lab.node('a', { command, jobs, args: ['--peers', 'none'] })).address];
    const cluster = await lab.cluster(nodes);
    const failing = await cluster.queue('work').add('fail', { name: 'ann' }, { attempts: 1 });
    await expect(failing.result()).rejects.toThrow('no such customer');
    await cluster.actor('counter', 'shoes').call('add', 1);
    const observer = operate({ nodes, secret: lab.secret });
    const served = dashboard({ observer, cluster, may: () => 'operator' });
    const server = createServer((request, response) => void served.node(request, response)).listen(0, '127.0.0.1');
    const browser = await startBrowser();
    onTestFinished(async () => {
      await Promise.all([browser.close(), served.close(), observer.close()]);
      server.close();
    });
    const { port } = (await until('the service listens', () => server.address())) as AddressInfo;
    const url = `http://127.0.0.1:${port}/`;

    const { page } = await openPage(browser, `${url}#/actors?search=SHO`);
    await page.getByRole('row', { name: /counter\/shoes/ }).waitFor();
    await page.goto(`${url}#/queues/work?state=failed&search=other`);
    await page.getByRole('button', { name: 'Remove all' }).click();
    await page.locator('.toast', { hasText: 'too old to search' }).waitFor();
    await page.goto(`${url}#/queues/work?state=failed`);
    await page.getByText('no such customer: ann').waitFor();
    await page.getByRole('button', { name: 'Retry all' }).click();
    await page.getByRole('button', { name: 'Retry: 1 job' }).click();
    await page.getByText('1 job retried.').waitFor();
    await until('it was tried again', async () => (await cluster.queue('work').get(failing.id))?.attempts.length === 2);
  },
  120_000,
);
