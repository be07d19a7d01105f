import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import type { Page } from 'playwright-core';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { examplesIn } from '../harness/examples.ts';
import { Lab } from '../harness/lab.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

async function say(page: Page, line: string): Promise<void> {
  await page.getByLabel('Your line').fill(line);
  const answered = page.waitForResponse((response) => response.request().method() === 'POST');
  await page.getByRole('button', { name: 'Say' }).click();
  expect((await answered).status()).toBe(204);
}

async function expectLines(page: Page, lines: readonly string[]): Promise<void> {
  const shown = (): Promise<string[]> => page.getByRole('log').locator('p').allTextContents();
  await expect.poll(shown, { timeout: 30_000 }).toEqual(lines);
}

describe.skipIf(lacksBrowser || lacksPostgres())('The example chat', () => {
  it('shows each line once in the pages of two copies, while one copy closes and the other is killed', async () => {
    const { start } = examplesIn(lab);
    const [database, browser] = await Promise.all([startPostgres(), startBrowser()]);
    onTestFinished(() => database.stop());
    onTestFinished(() => browser.close());
    const ports = [String(await freePort()), String(await freePort())] as const;
    const copyAt = async (port: string) => {
      const copy = start('chat', { PORT: port, DATABASE_URL: database.url });
      await until('the copy listens', () => copy.output.includes(port), 30_000);
      return copy;
    };
    const lines: string[] = [];
    const tell = (page: Page, line: string): Promise<void> => (lines.push(line), say(page, line));

    const first = await copyAt(ports[0]);
    const ada = await openPage(browser, `http://127.0.0.1:${ports[0]}/lobby`);
    await tell(ada.page, 'Anybody here?');
    const second = await copyAt(ports[1]);
    const bob = await openPage(browser, `http://127.0.0.1:${ports[1]}/lobby`);
    await expectLines(bob.page, lines);
    await tell(bob.page, '<b>Hello</b>');
    await tell(ada.page, 'Hello, Bob.');
    for (const { page } of [ada, bob]) await expectLines(page, lines);
    expect([...ada.complaints, ...bob.complaints]).toEqual([]);

    // The room has begun in the first copy. Bob's page keeps its connection while the room moves.
    const reconnections: string[] = [];
    bob.page.on('request', (request) => void (request.method() === 'GET' && reconnections.push(request.url())));
    first.signal('SIGTERM');
    expect((await within('the first copy has ended', 25_000, first.ended)).code).toBe(0);
    await tell(bob.page, 'Still there?');
    await expectLines(bob.page, lines);
    expect(reconnections).toEqual([]);

    const third = await copyAt(ports[0]);
    await expectLines(ada.page, lines);
    second.signal('SIGKILL');
    const follow = (): Promise<Response> =>
      fetch(`http://127.0.0.1:${ports[0]}/lobby`, { headers: { accept: 'text/event-stream' } });
    await until('the room runs again', () => follow().then(async ({ ok, body }) => (await body?.cancel(), ok)), 30_000);
    await tell(ada.page, 'I am back.');
    await expectLines(ada.page, lines);
    third.signal('SIGTERM');
    await within('the last copy has ended', 25_000, third.ended);
    expect(first.errors).toBe('');
  });
});
