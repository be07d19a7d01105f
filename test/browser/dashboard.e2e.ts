import { createServer, request as ask } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { serve } from '@hono/node-server';
import type { Cluster } from 'muster';
import type { Operator } from '@muster/coordinator';
import { operate } from '@muster/coordinator';
import type { Dashboard, DashboardServer, ServeOptions } from '@muster/dashboard';
import builtPage from '@muster/dashboard/page';
import { dashboard, serveDashboard } from '@muster/dashboard';
import type { ClusterError } from '@muster/rexi';
import { formatRoleKey } from '@muster/rexi';
import express from 'express';
import fastify from 'fastify';
import { Hono } from 'hono';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lacksBrowser, openPage, startBrowser } from '../harness/browser.ts';
import { Lab } from '../harness/lab.ts';
import { serviceWithPage, views } from '../harness/service-page.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
let nodes: Worker[] = [];
let cluster: Cluster;
let observer: Operator;
let operator: Operator;
const servers: { close(): unknown }[] = [];

beforeAll(async () => {
  // `kill`: how long an operator waits for the end of what he has killed.
  nodes = await lab.nodes(['a', 'b'], { set: { kill: 10_000 } });
  const addresses = nodes.map(({ address }) => address);
  cluster = await lab.cluster(addresses, { id: 'shop' });
  observer = operate({ nodes: addresses, secret: lab.secret });
  operator = operate({ nodes: addresses, secret: lab.secret, role: 'operator', id: 'ann' });
});
afterEach(async () => {
  for (const server of servers.splice(0)) await server.close();
});
afterAll(async () => {
  await Promise.all([observer.close(), operator.close()]);
  await lab.close();
});

/** Without a token, so that paths can be added to its address. */
async function open(options: Partial<ServeOptions> = {}): Promise<DashboardServer> {
  const server = await serveDashboard({ observer, listen: '127.0.0.1:0', proxyChecksLogins: true, ...options });
  servers.push(server);
  return server;
}

/** The key of a role, as `muster key` prints it, without the words before it. */
function keyOf(role: 'observer' | 'operator'): string {
  return formatRoleKey(Buffer.from(lab.secret), role).split(' ').at(-1) ?? '';
}

/** What a server answers to a request with any headers, which `fetch` would not send. */
function answerTo(
  url: string,
  {
    method = 'GET',
    headers = {},
    body = '',
  }: { method?: string; headers?: Record<string, string>; body?: string } = {},
): Promise<{ status: number; text: string; headers: Record<string, unknown> }> {
  return new Promise((resolve, reject) => {
    const sent = ask(url, { method, headers }, (response) => {
      let text = '';
      response.on('data', (chunk) => (text += String(chunk)));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text, headers: response.headers }));
    });
    sent.on('error', reject).end(body);
  });
}

describe('The page of the dashboard', () => {
  it('has at most 60 KB of script, packed, so that it opens at once', () => {
    const { script } = builtPage;
    expect(script.length).toBeGreaterThan(10_000);
    expect(gzipSync(script).length).toBeLessThan(60_000);
  });
});

describe('The server of the dashboard', () => {
  const kill = JSON.stringify({ refs: ['0123456789abcdef-1'] });
  const json = { 'content-type': 'application/json' };

  it('takes actions only from its own page, whoever may act', async () => {
    const { url } = await open({ operator });
    const { host, origin } = new URL(url);
    const act = async (headers: Record<string, string>): Promise<number> =>
      (await answerTo(`${url}api/kill`, { method: 'POST', headers, body: kill })).status;
    expect(await act({ ...json, 'sec-fetch-site': 'same-origin' })).toBe(200);
    expect(await act({ ...json, origin })).toBe(200);
    expect(await act({ ...json, 'sec-fetch-site': 'cross-site' })).toBe(403);
    expect(await act({ ...json, 'sec-fetch-site': 'same-site' })).toBe(403);
    expect(await act({ ...json, origin: 'https://elsewhere.test' })).toBe(403);
    expect(await act({ ...json, origin: 'null' })).toBe(403);
    expect(await act(json)).toBe(403);
    expect(await act({ 'content-type': 'text/plain', 'sec-fetch-site': 'same-origin', host })).toBe(403);
  });

  it('changes nothing without the key of an operator', async () => {
    const { url } = await open();
    const headers = { ...json, 'sec-fetch-site': 'same-origin' };
    for (const action of ['kill', 'drain', 'reload', 'log-level'])
      expect(await answerTo(`${url}api/${action}`, { method: 'POST', headers, body: '{}' })).toMatchObject({
        status: 403,
        text: expect.stringContaining('This page is read-only for you') as string,
      });
  });

  it('gives browsers neither the secret of the cluster nor a key', async () => {
    const { url } = await open({ operator });
    const secrets = [lab.secret, ...(['observer', 'operator'] as const).map((role) => keyOf(role))];
    const questions = ['jobs', 'errors', 'tree', 'executors', 'sessions', 'config'].map((name) => `api/${name}?node=a`);
    for (const path of ['', 'dashboard.js', ...questions]) {
      const { status, text } = await answerTo(url + path);
      expect([path, status]).toEqual([path, 200]);
      expect(secrets.filter((secret) => text.includes(secret))).toEqual([]);
    }
  });

  it('answers only to its own names, so that no other site can point its name here', async () => {
    const { url } = await open({ hosts: ['ops.test'] });
    const answer = async (host: string): Promise<number> => (await answerTo(url, { headers: { host } })).status;
    const { port } = new URL(url);
    expect(await Promise.all([`127.0.0.1:${port}`, `localhost:${port}`, 'ops.test', 'evil.test'].map(answer))).toEqual([
      200, 200, 200, 421,
    ]);
  });

  it.each([
    [{ listen: '0.0.0.0:0' }, /needs a login/],
    [{ listen: '0.0.0.0:0', logins: 'ann observer x y' }, /clear text/],
    [{ listen: 'here' }, /listen must be HOST:PORT; got "here"/],
    [{ logins: 'ann' }, /Line 1 of the logins is invalid/],
  ])('refuses to start where it would be open to others (%#)', async (options, sentence) => {
    await expect(open(options)).rejects.toThrow(sentence);
  });

  it('asks nodes nothing when the last page was closed', async () => {
    let [asked, last] = [0, 0];
    const source = new Proxy(observer, {
      get: (target, name: keyof Operator) => {
        const value = target[name] as unknown;
        if (typeof value !== 'function') return value;
        return (...args: unknown[]) => {
          asked += 1;
          last = performance.now();
          return (value as (...given: unknown[]) => unknown).apply(target, args);
        };
      },
    });
    const { url } = await open({ observer: source });
    await answerTo(url);
    expect(asked).toBe(0);
    const pages = await Promise.all(Array.from({ length: 3 }, () => fetch(`${url}api/events`)));
    await until('nodes were asked', () => asked > 10);
    for (const page of pages) await page.body?.cancel();
    // Longer than the time between any two questions.
    await until('the nodes are left alone', () => performance.now() - last > 6_500, 30_000);
  });
});

describe('A service that has the dashboard among its pages', () => {
  /** Each framework, with the page below /ops/muster. */
  const services: Readonly<Record<string, (page: Dashboard) => Promise<{ port: number; close(): unknown }>>> = {
    'node:http': async (page) => listening(createServer((req, res) => void page.node(req, res)).listen(0, '127.0.0.1')),
    Express: async (page) => {
      const app = express();
      app.use(express.json());
      app.use('/ops/muster', page.node);
      return listening(app.listen(0, '127.0.0.1'));
    },
    Fastify: async (page) => {
      const app = fastify();
      app.all('/ops/muster/*', (request, reply) => {
        reply.hijack();
        return page.node(request.raw, reply.raw);
      });
      await app.listen({ host: '127.0.0.1', port: 0 });
      return listening(app.server);
    },
    Hono: async (page) => {
      const app = new Hono();
      app.all('/ops/muster/*', (context) => page.fetch(context.req.raw));
      return listening(serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1' }) as ReturnType<typeof createServer>);
    },
  };

  async function listening(server: ReturnType<typeof createServer>): Promise<{ port: number; close(): unknown }> {
    await until('the service listens', () => server.address());
    const close = (): void => {
      server.closeAllConnections();
      server.close();
    };
    return { port: (server.address() as AddressInfo).port, close };
  }

  it.each(Object.keys(services))('in %s: serves page, events and answers, and refuses strangers', async (name) => {
    const page = dashboard({
      observer,
      may: (request) => {
        const { headers } = request;
        const key = headers instanceof Headers ? headers.get('x-key') : headers['x-key'];
        return key === 'let me in' ? 'observer' : undefined;
      },
    });
    const service = await services[name]?.(page);
    servers.push(page, service ?? page);
    const base = `http://127.0.0.1:${service?.port}/ops/muster/`;
    const headers = { 'x-key': 'let me in' };
    expect((await fetch(base)).status).toBe(404);
    const html = await fetch(base, { headers });
    expect(html.headers.get('content-security-policy')).toContain("default-src 'none'");
    expect(await html.text()).toContain('dashboard.js');
    expect((await fetch(`${base}dashboard.js`, { headers })).headers.get('content-type')).toMatch(/^text\/javascript/);
    const jobs = (await (await fetch(`${base}api/jobs`, { headers })).json()) as {
      list: unknown[];
      missing: unknown[];
    };
    expect(jobs).toMatchObject({ list: [], missing: [] });
    const events = await fetch(`${base}api/events`, { headers });
    const reader = events.body?.pipeThrough(new TextDecoderStream()).getReader();
    let heard = '';
    while (!heard.includes('event: look')) heard += (await reader?.read())?.value ?? '';
    expect(heard).toMatch(/^event: hello\ndata: \{/);
    await reader?.cancel();
  });
});

describe('A service whose dashboard cannot answer a question', () => {
  it('goes on, and the page is told why', async () => {
    const fails = async (): Promise<never> => Promise.reject(new Error('out of order'));
    const source = { addresses: fails, jobs: fails } as unknown as Operator;
    const page = dashboard({ observer: source, may: () => 'observer' });
    const server = createServer((request, response) => void page.node(request, response)).listen(0, '127.0.0.1');
    servers.push(page, server);
    await until('the service listens', () => server.address());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    expect(await answerTo(`${url}api/jobs`)).toMatchObject({ status: 500, text: 'out of order\n' });
    expect((await answerTo(url)).status).toBe(200);
  });
});

describe('The pipelines and runs of a service', () => {
  it('are empty where no node has any', async () => {
    const page = dashboard({ observer, cluster, may: () => 'observer' });
    servers.push(page);
    for (const name of ['queues', 'pipelines', 'runs', 'requests', 'topics', 'object-servers']) {
      const response = await page.fetch(new Request(`http://here.test/ops/api/${name}`));
      expect([response.status, await response.json()]).toMatchObject([200, { list: [] }]);
    }
  });
});

describe('The requests of a service', () => {
  it('are shown while they run, also those that began before anybody looked', async () => {
    const page = dashboard({ observer, cluster, may: () => 'observer' });
    servers.push(page);
    const stop = new AbortController();
    const beat = lab.beat();
    const call = cluster.call('hold', { beat }, { signal: stop.signal }).catch(() => undefined);
    const asked = async (name: string): Promise<unknown> =>
      (await page.fetch(new Request(`http://here.test/ops/api/${name}`))).json();
    const holding = { job: 'hold', parts: [{ copies: [{ node: expect.stringMatching(/^[ab]$/) as string }] }] };
    await until('the request has asked a node', async () => {
      const { list } = (await asked('requests')) as { list: { parts: { copies: unknown[] }[] }[] };
      return list[0]?.parts[0]?.copies.length === 1;
    });
    expect(await asked('requests')).toMatchObject({ list: [holding] });
    expect(await asked('load')).toMatchObject({ running: 1, budget: 67_108_864 });
    stop.abort();
    await call;
  });
});

describe.skipIf(lacksBrowser)('In a real browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser()));
  afterAll(() => browser?.close());

  /** The page of a service, which has more views. */
  async function openInService(): Promise<{ readonly url: string }> {
    const service = await serviceWithPage(observer, cluster);
    servers.push(service);
    return service;
  }

  it('every view opens, without a complaint and without a request to anybody else', async () => {
    const { url } = await openInService();
    const { page, complaints, origins, context } = await openPage(browser, url);
    await page.getByText('All 2 nodes are healthy').waitFor();
    for (const view of views) {
      await page.goto(`${url}#/${view}`);
      await page.locator('main h1, main h2').first().waitFor();
      await page.locator('main .problem').waitFor({ state: 'detached' });
    }
    expect(complaints).toEqual([]);
    expect([...origins]).toEqual([new URL(url).origin]);
    await context.close();
  });

  it('a job appears in the task stream while it runs, and its bar ends with it', async () => {
    const { url } = await open();
    const { page, context } = await openPage(browser, url);
    await page.getByRole('button', { name: 'As a table' }).click();
    const stop = new AbortController();
    const call = cluster.call('spin', { beat: lab.beat() }, { signal: stop.signal }).catch(() => undefined);
    const row = page.getByRole('row', { name: /spin/ }).first();
    await row.getByText('runs').waitFor();
    stop.abort();
    await call;
    await row.getByText('stopped').waitFor();
    await context.close();
  });

  it('an operator kills a job, after the page has said what that means', async () => {
    const { url } = await open({ operator });
    const { page, context } = await openPage(browser, `${url}#/jobs`);
    const failed = cluster.call('spin', { beat: lab.beat() }).then(String, (error: Error) => error.message);
    await page.getByRole('row', { name: /spin/ }).getByRole('button', { name: 'Kill' }).click();
    await page.getByText('Its caller gets an error.').waitFor();
    await page.getByLabel('Reason').fill('a test');
    await page.getByRole('button', { name: 'Kill the job' }).click();
    await page.getByText('1 job killed.').waitFor();
    expect(await failed).toContain('Killed by the operator "ann": a test');
    await context.close();
  });

  it('an operator kills all jobs of a service but later ones, and types their number if they are many', async () => {
    const { url } = await open({ operator });
    const { page, context } = await openPage(browser, `${url}#/jobs?coordinator=${cluster.incarnation}`);
    const calls = Array.from({ length: 21 }, () =>
      cluster.call('nap', { ms: 60_000, beat: lab.beat() }).then(String, (error: ClusterError) => error.code),
    );
    const killAll = page.getByRole('button', { name: 'Kill all …' });
    await page.getByRole('row', { name: /nap/ }).nth(20).waitFor();
    // The button would hit more than is shown.
    await page.getByLabel('Search jobs').fill('nap');
    await killAll.waitFor({ state: 'detached' });
    await page.getByLabel('Search jobs').fill('');
    await killAll.click();
    const kill = page.getByRole('button', { name: 'Kill 21 jobs' });
    expect(await kill.isDisabled()).toBe(true);
    await page.getByLabel('Type 21 to confirm').fill('21');
    const stop = new AbortController();
    const later = cluster.call('hold', { beat: lab.beat() }, { signal: stop.signal }).catch((error: unknown) => error);
    await page.locator('tbody tr', { hasText: 'hold' }).waitFor();
    await kill.click();
    // On a busy machine, some may still be ending.
    await page.getByText(/\d+ jobs killed/).waitFor();
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['killed']));
    stop.abort();
    expect(await later).not.toMatchObject({ code: 'killed' });
    await context.close();
  });

  it('says how many clean-ups it does not list', async () => {
    const { url } = await open();
    const { page, context } = await openPage(browser, url);
    const list = Array.from({ length: 103 }, (_, at) => ({ at, ms: 1, jobs: 1, node: 'a', cause: 'caller' }));
    await page.route('**/api/clean-ups*', (route) => route.fulfill({ json: { now: 0, list, more: 0, missing: [] } }));
    await page.goto(`${url}#/clean-up`);
    await page.getByText('3 more are not listed.').waitFor();
    await context.close();
  });

  it('says how many services of a node it does not list', async () => {
    const { url } = await open();
    const { page, context } = await openPage(browser, url);
    const sessions = [{ coordinator: 'c', session: 1, jobs: 0, lease: 1 }];
    await page.route('**/api/sessions*', (route) =>
      route.fulfill({ json: { value: { sessions, more: 7 }, missing: [] } }),
    );
    await page.goto(`${url}#/node/a`);
    await page.getByText('7 more are not listed.').waitFor();
    await context.close();
  });

  it('says that a search counts only the last failures', async () => {
    const { url } = await open();
    const { page, context } = await openPage(browser, `${url}#/errors`);
    await page.getByText('Since the nodes were started').waitFor();
    await page.getByLabel('Search failures').fill('fail');
    await page.getByText('A search counts only the last 100 failures of each node').waitFor();
    await context.close();
  });

  it('an observer’s buttons are disabled, and say why', async () => {
    const { url } = await open();
    const { page, context } = await openPage(browser, `${url}#/node/a`);
    await page.getByRole('heading', { name: 'Executors' }).waitFor();
    expect(await page.getByRole('button', { name: /Drain|Reload/, disabled: true }).count()).toBe(2);
    await page.getByRole('button', { name: 'Drain' }).press('Enter');
    await page.getByText('Start muster dashboard with --operator-key.').waitFor();
    expect(await page.getByRole('dialog').count()).toBe(0);
    await context.close();
  });

  it('works below any path of a proxy', async () => {
    const { url } = await open();
    const proxy = createServer((from, to) => {
      const path = (from.url ?? '').replace(/^\/a\/b/, '');
      const headers = { ...from.headers, host: new URL(url).host };
      from.pipe(
        ask(new URL(path, url), { method: from.method, headers }, (answer) => {
          to.writeHead(answer.statusCode ?? 502, answer.headers);
          answer.pipe(to);
        }).on('error', () => to.destroy()),
      );
    }).listen(0, '127.0.0.1');
    await until('the proxy listens', () => proxy.address());
    const { page, context, complaints } = await openPage(
      browser,
      `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/a/b/`,
    );
    await page.getByText('All 2 nodes are healthy').waitFor();
    expect(complaints).toEqual([]);
    await context.close();
    proxy.closeAllConnections();
    proxy.close();
  });

  it('goes on by itself when its server was restarted, and says so meanwhile', async () => {
    const first = await open();
    const { port } = new URL(first.url);
    const { page, context } = await openPage(browser, `${first.url}#/jobs`);
    await page.getByText('Healthy').waitFor();
    await first.close();
    await page.getByText('Connection lost').waitFor();
    await open({ listen: `127.0.0.1:${port}` });
    await page.getByText('Healthy').waitFor();
    await context.close();
  });

  it('says within seconds that a node is gone, and which', async () => {
    const lost = await lab.node('c');
    const source = operate({ nodes: [...nodes, lost].map(({ address }) => address), secret: lab.secret });
    const { url } = await open({ observer: source });
    const { page, context } = await openPage(browser, url);
    await page.getByText('All 3 nodes are healthy').waitFor();
    await page.getByRole('button', { name: 'As a table' }).click();
    const there = await lab.cluster([lost.address]);
    const call = there.call('spin', { beat: lab.beat() }).catch(() => undefined);
    const row = page.getByRole('row', { name: /spin c/ }).first();
    await row.getByText('runs').waitFor();
    lost.signal('SIGKILL');
    await page.getByText('c does not answer').first().waitFor({ timeout: 10_000 });
    await row.getByText('not known').waitFor();
    await there.close();
    await call;
    await context.close();
    await source.close();
  });

  it('links charts to Grafana, if it has an address', async () => {
    await expect(open({ grafana: 'javascript:alert(1)' })).rejects.toThrow(/grafana must be an http or https URL/);
    const { url } = await open({ grafana: 'https://grafana.test/ops' });
    const { page, context } = await openPage(browser, `${url}#/clean-up`);
    const link = page.getByRole('link', { name: /Clean-up, 99 % are faster, in Grafana/ });
    expect(await link.getAttribute('href')).toMatch(/^https:\/\/grafana\.test\/ops\/d\/muster\/muster\?viewPanel=\d+$/);
    await context.close();
  });

  it('shows two dashboards at once to a browser that has opened their addresses with the tokens', async () => {
    const first = await open({ proxyChecksLogins: false });
    const second = await open({ proxyChecksLogins: false });
    const { page, complaints, context } = await openPage(browser, first.url);
    await page.goto(second.url);
    await page.goto(`${new URL(first.url).origin}/#/node/a`);
    await page.getByRole('heading', { name: 'Executors' }).waitFor();
    expect(complaints).toEqual([]);
    await context.close();
  });

  it('asks for a name and a password where it has logins, and knows them afterwards', async () => {
    const { loginLine } = await import('@muster/dashboard');
    const { url } = await open({ logins: await loginLine('ann', 'observer', 'correct horse') });
    const { page, context } = await openPage(browser, url);
    const logIn = async (password: string): Promise<void> => {
      await page.getByLabel('Name').fill('ann');
      await page.getByLabel('Password').fill(password);
      await page.getByRole('button', { name: 'Log in' }).click();
    };
    await logIn('wrong horse');
    await page.getByText('Name or password is wrong.').waitFor();
    expect((await page.request.get(`${url}api/jobs`)).status()).toBe(401);
    await logIn('correct horse');
    await page.getByText('All 2 nodes are healthy').waitFor();
    await page.getByRole('button', { name: 'ann' }).click();
    await page.getByRole('button', { name: 'Log in' }).waitFor();
    expect((await page.request.get(`${url}api/jobs`)).status()).toBe(401);
    await context.close();
  });
});
