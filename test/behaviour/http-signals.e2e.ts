import { getRequestListener } from '@hono/node-server';
import express from 'express';
import fastify from 'fastify';
import { Hono } from 'hono';
import Koa from 'koa';
import { fromRequest, type HttpRequest } from 'muster/http';
import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { until } from '../harness/wait.ts';

type Answer = (request: HttpRequest) => Promise<string>;

const serverOf = (version: number, listener: unknown): Server =>
  version === 2 ? http2.createServer(listener as never) : http.createServer(listener as never);

const frameworks = {
  Express: (answer, version) =>
    serverOf(
      version,
      express().get('/', (req, res) => answer(req).then((text) => res.send(text))),
    ),
  async Fastify(answer, version) {
    const app = version === 2 ? fastify({ http2: true }).get('/', answer) : fastify().get('/', answer);
    await app.ready();
    return app.server;
  },
  Hono(answer, version) {
    const app = new Hono().get('/', async (c) => c.text(await answer(c)));
    return serverOf(version, getRequestListener(app.fetch, { overrideGlobalObjects: false }));
  },
  Koa: (answer, version) => serverOf(version, new Koa().use(async (ctx) => (ctx.body = await answer(ctx))).callback()),
} satisfies Record<string, (answer: Answer, version: number) => Server | Promise<Server>>;

/** Sends all requests over one connection. */
function clientOf(url: string, version: number): { ask(): Promise<unknown>; leave(): void } {
  if (version === 2) {
    const session = http2.connect(url);
    return { ask: () => session.request().toArray(), leave: () => session.destroy() };
  }
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  const ask = async (): Promise<unknown> =>
    ((await once(http.get(url, { agent }), 'response'))[0] as http.IncomingMessage).toArray();
  return { ask, leave: () => agent.destroy() };
}

// Express has no HTTP/2.
it.each([
  ['Express', 1],
  ['Fastify', 1],
  ['Fastify', 2],
  ['Hono', 1],
  ['Hono', 2],
  ['Koa', 1],
  ['Koa', 2],
] as const)(
  '%s over HTTP/%i frees answered requests, and aborts only the open one when the client leaves',
  async (name, version) => {
    const answered = 50;
    const [requests, signals]: [WeakRef<object>[], AbortSignal[]] = [[], []];
    const server = await frameworks[name](async (request) => {
      requests.push(new WeakRef(request));
      if (signals.push(fromRequest(request)) > answered) await once(fromRequest(request), 'abort');
      return 'done';
    }, version);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const client = clientOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, version);
    for (let n = 0; n < answered; n += 1) await client.ask();
    client.ask().catch(() => undefined);
    await until('the last request has arrived', () => signals.length > answered);
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    const kept = requests.filter((request) => request.deref() !== undefined).length;
    client.leave();
    await until('its signal is aborted', () => signals.at(-1)?.aborted);
    await once(server.close(), 'close');
    expect(kept).toBeLessThan(answered / 2);
    expect(signals.filter(({ aborted }) => aborted)).toHaveLength(1);
  },
);
