import express from 'express';
import Fastify from 'fastify';
import Koa from 'koa';
import { Cluster, type JobContext, type JobError } from 'muster';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { Project } from '../harness/project.ts';
import { failureOf, until } from '../harness/wait.ts';

const source = `
  // As in the package http-errors, the class has the status.
  class NotFound extends Error {}
  Object.assign(NotFound.prototype, { status: 404, statusCode: 404, expose: true });
  export const missing = () => { throw new NotFound('No such invoice.'); };
  export const gone = () => { throw Object.assign(new Error('It is gone.'), { status: 410 }); };
  export const broken = () => { throw new Error('It broke.'); };
  export const viaChild = (_, ctx) => ctx.cluster.call('missing');
  export const logs = (user, ctx) => ctx.log(user, { inputTokens: 12, usage: { totalTokenCount: 34 }, refreshTokens: 'abc', token: 5 });
  export const childLogs = (user, ctx) => ctx.cluster.call('logs', user);
  export const echo = (value) => value;
  export async function* rows(value) { yield value; }`;

const starts = {
  'Cluster.start': (jobs: string, options: object) => Cluster.start(jobs, options),
  'Cluster.local': (jobs: string, options: object) => Cluster.local({ jobs, nodes: 1, ...options }),
};

async function answerOf(server: Server): Promise<[number, string]> {
  onTestFinished(() => server.close().closeAllConnections());
  if (!server.listening) await once(server, 'listening');
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return [response.status, await response.text()];
}

const nested = (levels: number): unknown => (levels === 0 ? 'leaf' : { child: nested(levels - 1) });

describe('An ordinary function as a job', { timeout: 120_000 }, () => {
  it('keeps its HTTP status in web frameworks, and takes deep values and long keys', async () => {
    const cluster = await Cluster.start(new Project(source).path('jobs.js'));
    onTestFinished(() => cluster.close());
    const route = () => cluster.call('missing');
    const fastify = Fastify().get('/', route);
    await fastify.listen({ port: 0, host: '127.0.0.1' });
    expect(await answerOf(fastify.server)).toEqual([404, expect.stringMatching(/"message":"No such invoice\."}$/)]);
    expect(await answerOf(new Koa().use(route).listen(0, '127.0.0.1'))).toEqual([404, 'No such invoice.']);
    expect((await answerOf(express().get('/', route).listen(0, '127.0.0.1')))[0]).toBe(404);

    const answer = { code: 'job_failed', status: 404, statusCode: 404, expose: true, message: 'No such invoice.' };
    expect(await failureOf(route())).toMatchObject({ ...answer, job: 'missing', node: 'n1' });
    expect(await failureOf(cluster.call('viaChild'))).toMatchObject(answer);
    expect(await failureOf(cluster.map('missing', [1, 2], { batch: 2 }).toArray())).toMatchObject({ status: 404 });
    // As with an HttpException of Nest, which would hide the message if `expose` were false.
    expect(await failureOf(cluster.call('gone'))).not.toHaveProperty('expose');
    const other = (await failureOf(cluster.call('broken'))) as JobError;
    expect([other.status, other.message]).toEqual([undefined, expect.stringContaining('It broke. (job broken')]);

    const url = `https://example.org/${'x'.repeat(8_000)}`;
    for (const value of [nested(512), { [url]: new Map([[url, nested(500)]]) }]) {
      expect(await cluster.call('echo', value)).toEqual(value);
      expect(await cluster.stream('rows', value).toArray()).toEqual([value]);
    }
    expect(await failureOf(cluster.call('echo', nested(513)))).toMatchObject({ code: 'not_serializable' });
  });

  it.each(['Cluster.start', 'Cluster.local'] as const)(
    'logs in the async context of its own request with %s',
    async (kind) => {
      const request = new AsyncLocalStorage<string>();
      const lines = new Map<string, unknown>();
      const log = ({ fields }: { fields?: unknown }, message: string) =>
        lines.set(message, [request.getStore(), fields]);
      const logger = { info: log, warn() {}, error() {} };
      const cluster = await request.run('first', () => starts[kind](new Project(source).path('jobs.js'), { logger }));
      onTestFinished(() => cluster.close());
      await Promise.all([
        request.run('ann', () => cluster.call('logs', 'ann')),
        request.run('bob', () => cluster.call('childLogs', 'bob')),
        request.run('eve', () => cluster.map('logs', ['eve 1', 'eve 2'], { concurrency: 1, batch: 1 }).toArray()),
      ]);
      await until('all lines are logged', () => lines.size === 4);
      const fields = {
        inputTokens: 12,
        usage: { totalTokenCount: 34 },
        refreshTokens: '[withheld]',
        token: '[withheld]',
      };
      for (const [message, line] of lines) expect(line).toEqual([message.slice(0, 3), fields]);
      const { status } = (await failureOf(cluster.call('missing'))) as JobError;
      expect(status).toBe(404);
    },
  );
});

type Json = string | number | boolean | null | Json[] | { [key: string]: Json };
type Frozen = string | readonly Frozen[] | { readonly [key: string]: Frozen };

interface Jobs {
  gross(net: number, rate?: number): number;
  since(id: number, date: Date): number;
  plain(net: number): number;
  withContext(net: number, ctx: JobContext<string>): number;
  withSignal(net: number, ctx?: { signal: AbortSignal }): number;
  withOptions(net: number, options?: { round?: boolean }): number;
  json(event: { payload: Json; frozen: Frozen }): { payload: Json; frozen: Frozen; pair: [URL, number] };
}

/** Only the compiler runs this. */
export async function types(): Promise<Cluster<Jobs>> {
  const cluster = await Cluster.start<Jobs>('jobs.js');
  // @ts-expect-error -- the context is no rate
  cluster.jobs.gross(100);
  // @ts-expect-error -- nor is it a date
  cluster.jobs.since.map([1]);
  // @ts-expect-error -- a queued job gets it too
  cluster.queue('work').jobs.gross.add(100);
  const { plain, withContext, withSignal, withOptions, json } = cluster.jobs;
  expectTypeOf(await Promise.all([plain(1), withContext(1), withSignal(1), withOptions(1)])).toExtend<number[]>();
  const result: { payload: Json; frozen: Frozen; pair: [string, number] } = await json({
    payload: { tags: ['a'] },
    frozen: ['a'],
  });
  await (await Cluster.local<Jobs>({ jobs: 'jobs.js' })).jobs.gross(result.pair[1]);
  return cluster;
}

/** A wrapper need not know its jobs. */
export const wrapper = async <Any>(): Promise<Cluster<Any>> => Cluster.start<Any>('jobs.js');
