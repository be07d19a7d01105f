import { serveDashboard } from '@muster/dashboard';
import { virtualClock } from '@muster/rexi/testing';
import type { Browser, CDPSession } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SimulatedNodes } from '../../tools/dashboard/test/simulated-nodes.ts';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';

/** The bytes that the objects of a page need. What is on its way adds to them for a moment, so the least of three looks counts. */
async function memoryOf(devTools: CDPSession): Promise<number> {
  let least = Infinity;
  for (let looks = 0; looks < 3; looks += 1) {
    await devTools.send('HeapProfiler.collectGarbage');
    least = Math.min(least, (await devTools.send('Runtime.getHeapUsage')).usedSize);
  }
  return least;
}

describe.skipIf(lacksBrowser)('A page that stays open', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser()));
  afterAll(() => browser?.close());

  it('needs no more memory after ten minutes with thousands of jobs', async () => {
    const clock = virtualClock();
    const observer = new SimulatedNodes({ nodes: 10, clock, weather: 'failing' });
    await using server = await serveDashboard({ observer, listen: '127.0.0.1:0', seams: { clock } });
    const { page, context, complaints } = await openPage(browser, 'about:blank');
    await page.clock.install();
    await page.goto(server.url);
    const devTools = await context.newCDPSession(page);
    /** For nodes, server and page. */
    const pass = async (minutes: number): Promise<void> => {
      for (let steps = 0; steps < 12 * minutes; steps += 1) {
        await clock.pass(5_000);
        await page.clock.fastForward(5_000);
      }
    };
    // What is made once is there then.
    await pass(4);
    const before = await memoryOf(devTools);
    await pass(10);
    const grown = (await memoryOf(devTools)) - before;
    // The page has heard of the last minute too.
    expect(await page.locator('canvas').getAttribute('aria-label')).toContain('most time took');
    expect(complaints).toEqual([]);
    expect(grown).toBeLessThan(400_000);
    await context.close();
  });
});
