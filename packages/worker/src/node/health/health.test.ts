import { MetricsSnapshot } from '@muster/metrics';
import { get, request } from 'node:http';
import { connect, Server } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Health } from './health.ts';
import { healthOf } from './health.ts';
import type { HealthServer } from './health-server.ts';
import { healthPage, metricsEndpoint, serveHealth } from './health-server.ts';

describe('a node is ready', () => {
  it('if it accepts jobs and executors can start; otherwise it lists the reasons', () => {
    expect(healthOf({ phase: 'serving' })).toEqual({ ready: true, why: [] });
    expect(healthOf({ phase: 'starting' })).toEqual({ ready: false, why: ['The node is starting.'] });
    expect(healthOf({ phase: 'serving', allLanesDown: true }).why).toEqual(['All lanes are down.']);
    expect(healthOf({ phase: 'draining', trouble: 'No executor can be started.' })).toEqual({
      ready: false,
      why: ['The node is draining.', 'No executor can be started.'],
    });
  });
});

describe('the health server', () => {
  let server: HealthServer | undefined;
  let health: Health = { ready: true, why: [] };
  afterEach(async () => {
    await server?.close();
    server = undefined;
  });

  function ask(path: string, method = 'GET'): Promise<{ status: number | undefined; body: string }> {
    return new Promise((resolve, reject) => {
      request(`${server?.address}${path}`, { method }, (response) => {
        let body = '';
        response.setEncoding('utf8').on('data', (text: string) => (body += text));
        response.on('end', () => resolve({ status: response.statusCode, body: body.trim() }));
      })
        .on('error', reject)
        .end();
    });
  }

  it('answers on loopback: /healthz while the agent runs, /readyz by the current state', async () => {
    server = await serveHealth({ port: 0 }, { look: () => health });
    expect(server.address).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
    expect(await ask('/healthz')).toEqual({ status: 200, body: '{"alive":true}' });
    expect(await ask('/readyz?verbose')).toEqual({ status: 200, body: '{"ready":true,"why":[]}' });
    health = { ready: false, why: ['The node is draining.'] };
    expect(await ask('/readyz')).toEqual({ status: 503, body: '{"ready":false,"why":["The node is draining."]}' });
    expect(await ask('/readyz', 'HEAD')).toEqual({ status: 503, body: '' });
    expect(await ask('/healthz')).toMatchObject({ status: 200 });
  });

  it('offers nothing else', async () => {
    server = await serveHealth({ port: 0 }, { look: () => health });
    expect((await ask('/')).status).toBe(404);
    expect((await ask('/readyz/../secret')).status).toBe(404);
    expect((await ask('/readyz', 'POST')).status).toBe(405);
  });

  it('stops with the node, even with open connections', async () => {
    server = await serveHealth({ port: 0 }, { look: () => health });
    const { port } = new URL(server.address);
    const socket = connect(Number(port), '127.0.0.1');
    await new Promise((resolve) => socket.once('connect', resolve));
    const hungUp = new Promise((resolve) => socket.once('close', resolve));
    socket.on('error', () => undefined);
    await Promise.all([server.close(), hungUp]);
    const refused = new Promise((resolve) => get(`${server?.address}/healthz`).on('error', resolve));
    expect(await refused).toMatchObject({ code: 'ECONNREFUSED' });
  });

  it('continues if it cannot accept one connection', async () => {
    const listening = vi.spyOn(Server.prototype, 'listen');
    server = await serveHealth({ port: 0 }, { look: () => health });
    const [own] = listening.mock.contexts as Server[];
    listening.mockRestore();
    own?.emit('error', Object.assign(new Error('accept EMFILE'), { code: 'EMFILE' }));
    expect(await ask('/healthz')).toMatchObject({ status: 200 });
  });

  it('reports a port that is in use', async () => {
    server = await serveHealth({ port: 0 }, { look: () => health });
    const port = Number(new URL(server.address).port);
    await expect(serveHealth({ port }, { look: () => health })).rejects.toMatchObject({
      code: 'bad_options',
      detail: 'health',
      message: expect.stringContaining('it is in use') as unknown,
    });
  });
});

describe('the metrics of a node, which name its jobs,', () => {
  const shown = (isLocal: boolean, everywhere?: boolean): number => {
    const pages = { look: () => ({ ready: true, why: [] }), metrics: () => new MetricsSnapshot([]), everywhere };
    return healthPage({ path: '/metrics', headers: { host: '10.0.0.1:7180' }, isLocal }, pages).status;
  };

  it('are beside its health on loopback, and elsewhere only if that was asked for', () => {
    expect([shown(true), shown(false), shown(false, true)]).toEqual([200, 403, 200]);
  });

  it('have a server of their own unless both ports are the same', () => {
    const health = { port: 7180, host: '0.0.0.0' };
    expect(metricsEndpoint({ health })).toEqual({ own: undefined, besideHealth: false });
    expect(metricsEndpoint({ health, metrics: { port: 7180 } })).toEqual({ own: undefined, besideHealth: true });
    const other = { port: 7180, host: '127.0.0.1' };
    expect(metricsEndpoint({ health, metrics: other })).toEqual({ own: other, besideHealth: false });
    expect(metricsEndpoint({ metrics: { port: 0 }, health: { port: 0 } })).toEqual({
      own: { port: 0 },
      besideHealth: false,
    });
  });
});
