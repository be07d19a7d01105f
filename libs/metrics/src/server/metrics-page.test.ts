import { existsSync } from 'node:fs';
import { request } from 'node:http';
import { afterEach, describe, expect, it } from 'vitest';
import { MetricsSnapshot, Registry } from '../index.ts';
import type { PageServer } from './index.ts';
import { observeProcess, serveMetrics } from './index.ts';

let server: PageServer | undefined;
afterEach(() => server?.close());

interface PageResponse {
  readonly status: number | undefined;
  readonly type: string | undefined;
  readonly body: string;
}

function ask(path: string, headers: Record<string, string> = {}): Promise<PageResponse> {
  return new Promise((resolve, reject) => {
    const asking = request(`${server?.address}${path}`, { headers }, (response) => {
      let body = '';
      response.setEncoding('utf8').on('data', (text: string) => (body += text));
      response.on('end', () =>
        resolve({ status: response.statusCode, type: response.headers['content-type'], body: body.trim() }),
      );
    });
    asking.on('error', reject).end();
  });
}

describe('the server for metrics', () => {
  const registry = new Registry();
  registry.observed('muster_objects', () => 7);
  const read = (): MetricsSnapshot => new MetricsSnapshot(registry.collect());

  it('answers in the format that the scraper asks for', async () => {
    server = await serveMetrics({ port: 0 }, read);
    expect(await ask('/metrics')).toMatchObject({ status: 200, type: 'text/plain; version=0.0.4; charset=utf-8' });
    const accept = 'application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3';
    const { type, body } = await ask('/metrics?x=1', { accept });
    expect(type).toBe('application/openmetrics-text; version=1.0.0; charset=utf-8');
    expect(body.split('\n').slice(-2)).toEqual(['muster_objects 7', '# EOF']);
    expect((await ask('/')).status).toBe(404);
  });

  it('refuses a web page whose name leads to this machine', async () => {
    server = await serveMetrics({ port: 0 }, read);
    const { port } = new URL(server.address);
    expect(await ask('/metrics', { host: `site.example:${port}` })).toMatchObject({
      status: 403,
      body: expect.stringContaining('"site.example') as unknown,
    });
    expect((await ask('/metrics', { host: `localhost:${port}` })).status).toBe(200);
    expect((await ask('/metrics', { host: `[::1]:${port}` })).status).toBe(200);
  });

  it('answers with the reason if the metrics cannot be read, and goes on', async () => {
    server = await serveMetrics({ port: 0 }, () => {
      throw new Error('not now');
    });
    expect(await ask('/metrics')).toMatchObject({ status: 500, body: expect.stringContaining('not now') as unknown });
    expect((await ask('/metrics')).status).toBe(500);
  });
});

it('reads what Prometheus clients show of a process', () => {
  const registry = new Registry();
  observeProcess(registry);
  const values = Object.fromEntries(registry.collect().map(({ name, samples }) => [name, samples[0]?.value]));
  expect(values).toEqual({
    process_cpu_seconds_total: expect.any(Number) as number,
    process_resident_memory_bytes: expect.any(Number) as number,
    ...(existsSync('/proc/self/fd') && {
      process_open_fds: expect.any(Number) as number,
      process_max_fds: expect.any(Number) as number,
    }),
    process_start_time_seconds: expect.any(Number) as number,
    nodejs_eventloop_lag_p99_seconds: 0,
  });
  expect(Number(values['process_resident_memory_bytes'])).toBeGreaterThan(2 ** 20);
  expect(Number(values['process_start_time_seconds'])).toBeLessThan(Date.now() / 1_000);
  registry.collect();
});
