import { serve } from '@hono/node-server';
import type { Cluster } from 'muster';
import type { RowStream } from '@muster/coordinator';
import express from 'express';
import fastify from 'fastify';
import { Hono } from 'hono';
import Koa from 'koa';
import { fromRequest, ndjsonResponse, sendNdjson, sendSse, sseResponse } from 'muster/http';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { connect } from 'node:net';
import type { Server } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { beating, jobsAt } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const rowCount = 15_000;
const size = 1_000;

const lab = new Lab({ spares: 0 });
let node: Worker;
let cluster: Cluster;
let beat = '';
/** The rows that were asked for last. */
let asked: RowStream<unknown> | undefined;
beforeAll(async () => {
  node = await lab.node('http');
  cluster = await lab.cluster([node.address]);
});
afterAll(() => lab.close());

// Hono's server puts classes of its own in their place.
const { Request, Response } = globalThis;
afterAll(
  () => void Object.defineProperties(globalThis, { Request: { value: Request }, Response: { value: Response } }),
);

/** What a service does with the signal of its request. Nobody is left to be told how it has ended. */
const call = (signal: AbortSignal): Promise<unknown> => cluster.call('spin', { beat }, { signal }).catch(() => null);
const many = (signal: AbortSignal): RowStream<unknown> =>
  (asked = cluster.stream('count', { n: rowCount, size }, { signal }));
const ticks = (signal: AbortSignal): RowStream<unknown> => (asked = cluster.stream('tick', { beat }, { signal }));

/** The same service in each framework: its server, listening. */
const services: Readonly<Record<string, () => Server | Promise<Server>>> = {
  'node:http': () =>
    createServer((req, res) => {
      const signal = fromRequest(req);
      if (req.url === '/call') void call(signal);
      else if (req.url === '/rows') sendNdjson(res, many(signal)).catch(() => undefined);
      else sendSse(res, ticks(signal)).catch(() => undefined);
    }).listen(0, '127.0.0.1'),
  Express: () => {
    const app = express();
    app.get('/call', (req, res) => call(fromRequest(req)).then((value) => res.json(value)));
    app.get('/rows', (req, res) => sendNdjson(res, many(fromRequest(req))));
    app.get('/events', (req, res) => sendSse(res, ticks(fromRequest(req))));
    return app.listen(0, '127.0.0.1');
  },
  Fastify: async () => {
    const app = fastify();
    app.addHook('onRequest', async (_req, reply) => void reply.header('x-own', 'yes'));
    app.get('/call', (req) => call(fromRequest(req)));
    app.get('/rows', (req, reply) => sendNdjson(reply, many(fromRequest(req))));
    app.get('/events', (req, reply) => sendSse(reply, ticks(fromRequest(req))));
    await app.listen({ host: '127.0.0.1', port: 0 });
    return app.server;
  },
  Koa: () => {
    const app = new Koa();
    app.silent = true;
    app.use(async (ctx) => {
      const signal = fromRequest(ctx);
      if (ctx.path === '/call') ctx.body = await call(signal);
      else ctx.body = await (ctx.path === '/rows' ? ndjsonResponse(many(signal)) : sseResponse(ticks(signal)));
    });
    return app.listen(0, '127.0.0.1');
  },
  Hono: () => {
    const app = new Hono();
    app.get('/call', async (c) => c.json((await call(fromRequest(c))) as object));
    app.get('/rows', (c) => ndjsonResponse(many(fromRequest(c))));
    app.get('/events', (c) => sseResponse(ticks(fromRequest(c))));
    return serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1' });
  },
};

describe.each(Object.keys(services))('A service with %s', (name) => {
  let port = 0;
  let server: Server;
  beforeAll(async () => {
    server = (await services[name]?.()) as Server;
    if (!server.listening) await once(server, 'listening');
    port = (server.address() as AddressInfo).port;
  });
  afterAll(() => void server.close());

  /** A client that asks for a path, and reads when it is told to. */
  function ask(path: string): Socket {
    beat = lab.beat();
    asked = undefined;
    const socket = connect(port, '127.0.0.1').pause();
    socket.write(`GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n`);
    return socket;
  }

  it.each(['/call', '/events'])('ends the job of a client that goes away from %s, busy as it is', async (path) => {
    const client = ask(path);
    await beating(beat, 1);
    client.destroy();
    await until('no job runs', async () => (await jobsAt(cluster, [node])) === 0);
  });

  it('slows the rows of a client that reads slowly, and gives it all of them', async () => {
    const client = ask('/rows');
    let before = 0;
    let looks = 0;
    await until('no more rows come', () => {
      const { delivered } = asked?.stats ?? { delivered: 0 };
      looks = delivered > 0 && delivered === before ? looks + 1 : 0;
      before = delivered;
      return looks > 10;
    });
    expect(before).toBeLessThan(rowCount);
    const chunks: Buffer[] = [];
    client.on('data', (chunk: Buffer) => chunks.push(chunk)).resume();
    await once(client, 'end');
    const text = Buffer.concat(chunks).toString('latin1');
    expect([text.split('{"i":').length - 1, text.includes(`{"i":${rowCount - 1},`)]).toEqual([rowCount, true]);
    if (name === 'Fastify') expect(text).toContain('x-own: yes');
  });
});
