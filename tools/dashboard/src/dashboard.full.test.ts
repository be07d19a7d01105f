import { once } from 'node:events';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { dashboard } from './dashboard.ts';
import { loginLine } from './login/logins.ts';
import type { DashboardOptions } from './options.ts';
import type { ServeOptions } from './serve.ts';
import { serveDashboard } from './serve.ts';
import type { Actions } from './source.ts';
import { SimulatedNodes } from '../test/simulated-nodes.ts';

function nodes() {
  const clock = virtualClock(100_000);
  const operator = { kill: vi.fn(async () => ({ killed: 1, left: [], unknown: [], failures: [] })) };
  const base = { observer: new SimulatedNodes({ nodes: 2, clock, weather: 'failing' }), seams: { clock } };
  return { clock, base, kill: operator.kill, operator: operator as unknown as Actions };
}

function embedded(options: Partial<DashboardOptions> = {}) {
  const { clock, base, operator, kill } = nodes();
  const page = dashboard({ ...base, may: () => 'observer', ...(options.may && { operator }), ...options });
  onTestFinished(() => page.close());
  const ask = (path: string, init?: RequestInit) => page.fetch(new Request(`http://localhost/ops/${path}`, init));
  return { clock, page, ask, kill };
}

async function alone(options: Partial<ServeOptions> = {}) {
  const { clock, base, operator } = nodes();
  const server = await serveDashboard({ ...base, operator, listen: '127.0.0.1:0', ...options });
  onTestFinished(() => server.close());
  return { clock, url: server.url };
}

/** Reads an event stream in the background. */
function follow(response: Response) {
  const stream = { text: '', isOver: false };
  const read = async () => {
    for await (const chunk of response.body!) stream.text += Buffer.from(chunk).toString();
  };
  void read()
    .catch(() => undefined)
    .finally(() => (stream.isOver = true));
  return stream;
}

const aKill = {
  method: 'POST',
  headers: { 'content-type': 'application/json', 'sec-fetch-site': 'same-origin' },
  body: '{"refs":["a"]}',
};

describe('An embedded dashboard', () => {
  const strangers = [undefined, false, null, true, 0, 1, '', 'guest', 'Operator', {}, ['operator'], { role: 'admin' }];

  it.each(strangers.map((answer) => [answer]))('shows nothing to a visitor for whom may returns %j', async (answer) => {
    const { ask, kill } = embedded({ may: () => answer as never });
    const replies = await Promise.all([ask(''), ask('api/history'), ask('api/events'), ask('api/kill', aKill)]);
    expect(replies.map(({ status }) => status)).toEqual([404, 404, 404, 404]);
    expect(kill).not.toHaveBeenCalled();
  });

  it('is refused without may', () => {
    expect(() => dashboard(nodes().base as never)).toThrow('may is missing');
  });

  it('shows nothing if may throws or rejects', async () => {
    for (const may of [() => JSON.parse('{') as never, () => Promise.reject(new Error('no database'))])
      expect((await embedded({ may }).ask('api/history')).status).toBe(404);
  });

  it.each([
    ['observer', 403],
    [{ role: 'observer', name: 'Ben' }, 403],
    ['operator', 200],
    [{ role: 'operator', name: 7n }, 200],
  ])('lets a visitor with the role %o look, and answers a kill with %i', async (answer, status) => {
    const { ask } = embedded({ may: async () => answer as never });
    expect((await ask('api/history')).status).toBe(200);
    expect((await ask('api/kill', aKill)).status).toBe(status);
  });

  it('leads to the page from its base, and rejects unknown paths and methods', async () => {
    const { ask } = embedded();
    expect((await ask('')).headers.get('content-type')).toContain('text/html');
    expect((await ask('muster')).headers.get('location')).toBe('./muster/');
    const replies = [
      ask('a.txt'),
      ask('api/constructor'),
      ask('', { method: 'PUT' }),
      ask('api/jobs', { method: 'PUT' }),
    ];
    expect((await Promise.all(replies)).map(({ status }) => status)).toEqual([404, 404, 405, 405]);
  });

  it('ends the events of a page within 2 s after its visitor has lost the role', async () => {
    let role: 'operator' | false = 'operator';
    const { ask, clock } = embedded({ may: () => role });
    const stream = follow(await ask('api/events'));
    await clock.pass(10_000);
    expect(stream.isOver).toBe(false);
    role = false;
    await clock.pass(2_000);
    await expect.poll(() => stream.isOver).toBe(true);
  });

  it('asks a page with a login to send a new request after a minute', async () => {
    const { ask, clock } = embedded({ may: () => 'observer' });
    const stream = follow(await ask('api/events'));
    await clock.pass(63_000);
    await expect.poll(() => stream.isOver).toBe(true);
    expect(stream.text).toMatch(/event: again\ndata: {}\n\n$/);
  });

  it('answers only for its own hosts, if it was given any', async () => {
    const hosts = ['Ops.example.com:8443', 'fd00::1'];
    const { page } = embedded({ hosts, publicUrl: 'https://proxy.example.com/ops/' });
    const status = async (host: string) => (await page.fetch(new Request(`http://${host}/api/history`))).status;
    const own = ['ops.example.com', '[fd00::1]:80', 'proxy.example.com', 'localhost:3000'];
    expect(await Promise.all(own.map(status))).toEqual([200, 200, 200, 200]);
    expect(await Promise.all(['example.com', 'ops.example.com.example.org'].map(status))).toEqual([421, 421]);
    for (const wrong of ['ops.example.com', ['https://ops.example.com'], ['*.example.com'], ['.example.com'], ['a,b']])
      expect(() => embedded({ hosts: wrong as never })).toThrow(/hosts must be a list of names/);
  });

  it.each([
    ['throws', () => JSON.parse('{') as never, 'the option format has thrown'],
    ['rejects', (async () => JSON.parse('{') as never) as never, 'must return a string at once'],
  ])('hides messages for which format %s, and goes on', async (_, format, text) => {
    const { ask, clock } = embedded({ format });
    follow(await ask('api/events'));
    await clock.pass(30_000);
    const errors = ask('api/errors');
    await clock.pass(1_000);
    expect(await (await errors).text()).toContain(text);
  });

  it('throws nothing into a service that has already begun its response', async () => {
    const { page } = embedded();
    const answered: Promise<void>[] = [];
    const server = createServer((request, response) => answered.push(page.node(request, response.writeHead(204))));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    await once(get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, agent: false }), 'response');
    await expect(answered[0]).resolves.toBeUndefined();
  });
});

describe('A dashboard at an address of its own', () => {
  const logIn = (url: string, password: string) =>
    fetch(`${url}login`, { method: 'POST', body: new URLSearchParams({ name: 'ben', password }), redirect: 'manual' });

  async function loggedIn() {
    const { url, clock } = await alone({ logins: await loginLine('ben', 'observer', 'a long password') });
    const headers = { cookie: (await logIn(url, 'a long password')).headers.get('set-cookie')!.split(';')[0]! };
    return { url, clock, headers };
  }

  it('shows data only after a login with the right password, and for twelve hours', async () => {
    const { url, clock, headers } = await loggedIn();
    expect((await logIn(url, 'another password')).status).toBe(403);
    expect((await fetch(`${url}api/history`)).status).toBe(401);
    expect((await fetch(`${url}api/history`, { headers })).status).toBe(200);
    await clock.pass(12 * 3_600_000);
    expect((await fetch(`${url}api/history`, { headers })).status).toBe(401);
  });

  it('refuses a login that a page of another site sends, even with the right password', async () => {
    const { url } = await loggedIn();
    const body = new URLSearchParams({ name: 'ben', password: 'a long password' });
    const from = (site: string) =>
      fetch(`${url}login`, { method: 'POST', body, headers: { 'sec-fetch-site': site }, redirect: 'manual' });
    const [own, other] = [await from('same-origin'), await from('cross-site')];
    expect([own.headers.has('set-cookie'), other.headers.has('set-cookie'), other.status]).toEqual([true, false, 403]);
  });

  it('ends the events of every tab with a login when one of them logs out', async () => {
    const { url, clock, headers } = await loggedIn();
    const stream = follow(await fetch(`${url}api/events`, { headers }));
    await fetch(`${url}logout`, { method: 'POST', headers, redirect: 'manual' });
    await clock.pass(2_250);
    await expect.poll(() => stream.isOver).toBe(true);
  });

  it('ends the earlier session of a browser that logs in again', async () => {
    const { url, headers } = await loggedIn();
    const body = new URLSearchParams({ name: 'ben', password: 'a long password' });
    await fetch(`${url}login`, { method: 'POST', body, headers, redirect: 'manual' });
    expect((await fetch(`${url}api/history`, { headers })).status).toBe(401);
  });

  it('without logins admits only the token of its address, and then the cookie that it sets', async () => {
    const { url } = await alone();
    const { origin, search } = new URL(url);
    const other = await alone();
    for (const path of ['/', '/api/history', '/api/events', '/?token=', `/${new URL(other.url).search}`]) {
      const { status, headers } = await fetch(origin + path);
      expect([path, status, headers.has('set-cookie')]).toEqual([path, 401, false]);
    }
    expect((await fetch(`${origin}/api/kill`, { method: 'POST' })).status).toBe(401);
    expect((await fetch(`${origin}/api/history${search}`)).status).toBe(200);
    const cookie = (await fetch(url)).headers.get('set-cookie')!.split(';')[0]!;
    expect((await fetch(`${origin}/api/history`, { headers: { cookie } })).status).toBe(200);
    expect((await fetch(new URL(other.url).origin, { headers: { cookie } })).status).toBe(401);
  });

  it('needs the token behind a proxy too, unless that checks logins', async () => {
    const publicUrl = 'https://ops.example.com/';
    const status = async (options: Partial<ServeOptions>) =>
      (await fetch(new URL((await alone(options)).url).origin)).status;
    expect([await status({ publicUrl }), await status({ publicUrl, proxyChecksLogins: true })]).toEqual([401, 200]);
  });
});
