import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Cluster } from 'muster';
import type { Operator } from '@muster/coordinator';
import { operate } from '@muster/coordinator';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { Lab } from '../harness/lab.ts';
import { serviceWithPage, views } from '../harness/service-page.ts';
import { until } from '../harness/wait.ts';

describe.skipIf(lacksBrowser)('The page of the dashboard', () => {
  const lab = new Lab({ timeouts: 'real' });
  let browser: Browser;
  let cluster: Cluster;
  let observer: Operator;
  let service: Awaited<ReturnType<typeof serviceWithPage>>;
  beforeAll(async () => {
    const nodes = (await lab.nodes(['a', 'b'])).map(({ address }) => address);
    cluster = await lab.cluster(nodes, { id: 'shop' });
    observer = operate({ nodes, secret: lab.secret });
    service = await serviceWithPage(observer, cluster);
    browser = await startBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    await service?.close();
    await observer?.close();
    await lab.close();
  });

  it('draws jobs in the colours of the legend, which are others in the dark', async () => {
    const { url } = service;
    const colours = new Set<string>();
    for (const colorScheme of ['light', 'dark'] as const) {
      const { page, context } = await openPage(browser, `${url}#/tasks`, { colorScheme });
      await page.getByText('Task stream').waitFor();
      await cluster.call('nap', { ms: 1_000, beat: lab.beat() });
      const swatch = page.getByRole('button', { name: 'nap' }).locator('i');
      const colour = await swatch.evaluate((one) => (one as unknown as Coloured).style.background);
      await until('the picture has this colour', async () => (await pixelsOf(page)).includes(colour));
      colours.add(colour);
      await context.close();
    }
    expect(colours.size).toBe(2);
  });

  it.each(['light', 'dark'] as const)('is accessible in the %s scheme, in every view', async (colorScheme) => {
    const { url } = service;
    const { page, context } = await openPage(browser, url, { colorScheme });
    await page.getByText('All 2 nodes are healthy').waitFor();
    const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
    await page.evaluate(axe);
    const faults: string[] = [];
    for (const view of views) {
      await page.goto(`${url}#/${view}`);
      await page.locator('main h1, main h2').first().waitFor();
      faults.push(...(await seriousFaults(page)).map((fault) => `${view}: ${fault}`));
    }
    expect(faults.join('\n')).toBe('');
    await context.close();
  });

  it('fits on a phone: no view is wider than the screen', async () => {
    const { url } = service;
    const { page, context } = await openPage(browser, url, { viewport: { width: 360, height: 740 } });
    await page.getByText('All 2 nodes are healthy').waitFor();
    const wider: string[] = [];
    for (const view of views) {
      await page.goto(`${url}#/${view}`);
      await page.locator('main h1, main h2').first().waitFor();
      const extra = await page.evaluate<number>('document.documentElement.scrollWidth - innerWidth');
      if (extra > 0) wider.push(`${view}: ${extra} px`);
    }
    expect(wider).toEqual([]);
    await context.close();
  });

  it('can be used with the keyboard alone: to a job in the stream, and to what is known of it', async () => {
    const { url } = service;
    const { page, context } = await openPage(browser, `${url}#/tasks`);
    await page.getByText('Task stream').waitFor();
    await cluster.call('nap', { ms: 300, beat: lab.beat() });
    await page.locator('canvas').focus();
    await until('a bar is chosen', async () => {
      await page.keyboard.press('ArrowLeft');
      return (await page.locator('.details').count()) > 0;
    });
    expect(await page.locator('.details').textContent()).toMatch(/ on [ab]/);
    await page.keyboard.press('Escape');
    expect(await page.locator('.details').count()).toBe(0);
    await context.close();
  });
});

interface Coloured {
  readonly style: { readonly background: string };
}

/** The colours of the canvas, as style sheets write them. */
async function pixelsOf(page: Page): Promise<readonly string[]> {
  return page.evaluate<string[]>(`(() => {
    const canvas = document.querySelector('canvas');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    const seen = new Set(new Uint32Array(data.buffer));
    return [...seen].map((one) => 'rgb(' + [one & 255, (one >> 8) & 255, (one >> 16) & 255].join(', ') + ')');
  })()`);
}

/** What people with a screen reader or bad eyes would stumble over. */
async function seriousFaults(page: Page): Promise<string[]> {
  return page.evaluate(async () => {
    const { axe } = globalThis as unknown as {
      axe: { run(): Promise<{ violations: { id: string; impact: string; nodes: { html: string }[] }[] }> };
    };
    const { violations } = await axe.run();
    return violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes: places }) => `${id}: ${places[0]?.html}`);
  });
}
