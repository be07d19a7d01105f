import { execFileSync } from 'node:child_process';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { lacks } from '@muster/rigs/servers';
import { countUses } from './assertion-count.ts';

/** Debian's name; others call it so too. */
const command = process.env['CHROMIUM'] ?? 'chromium';

/** Whether there is no browser. Then the tests that need one are skipped, with a sentence that says so. */
export const lacksBrowser: boolean = lacks(command, 'apt-get install chromium, or set CHROMIUM to its path');

/** Without these, a browser asks its makers for updates and the like. */
const silent = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--no-first-run',
];

/** Starts a browser, which knows no page yet. */
export async function startBrowser(): Promise<Browser> {
  const executablePath = execFileSync('which', [command], { encoding: 'utf8' }).trim();
  // Not before: it takes a second to load, in vain where there is no browser.
  const { chromium } = await import('playwright-core');
  // Its sandbox does not work for root.
  return chromium.launch({ executablePath, args: silent, chromiumSandbox: process.getuid?.() !== 0 });
}

/** A page that remembers what went wrong in it, and what it has asked for. */
export interface WatchedPage {
  readonly page: Page;
  /** Errors, warnings and refused requests, as the browser's console shows them. */
  readonly complaints: readonly string[];
  /** The origins of all requests. */
  readonly origins: ReadonlySet<string>;
}

export async function openPage(
  browser: Browser,
  url: string,
  options: Parameters<Browser['newContext']>[0] = {},
): Promise<WatchedPage & { readonly context: BrowserContext }> {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, ...options });
  const page = await context.newPage();
  // It fails if nothing appears.
  countUses(Object.getPrototypeOf(page.locator('html')) as object, 'waitFor');
  const complaints: string[] = [];
  const origins = new Set<string>();
  page.on('console', (message) => {
    if (message.type() !== 'log') complaints.push(message.text());
  });
  page.on('pageerror', (error) => void complaints.push(String(error)));
  page.on('request', (request) => {
    const { protocol, origin } = new URL(request.url());
    if (protocol !== 'data:') origins.add(origin);
  });
  await page.goto(url);
  return { context, page, complaints, origins };
}
