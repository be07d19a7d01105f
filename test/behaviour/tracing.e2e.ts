import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Project } from '../harness/project.ts';

interface Span {
  readonly name: string;
  readonly kind: number;
  readonly trace: string;
  readonly id: string;
  readonly parent?: string;
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly error?: string;
  readonly events: readonly { readonly name: string; readonly attributes: object }[];
}

const tracer = fileURLToPath(new URL('../fixtures/cluster/tracer.cjs', import.meta.url));
const flags = ['--require', tracer];
const kinds = ['internal', 'server', 'client', 'producer', 'consumer'];

const api = `
  import { context, propagation, trace } from '@opentelemetry/api';
  const tracer = trace.getTracer('test');
  const inSpan = (name, run) => tracer.startActiveSpan(name, (span) => Promise.resolve(run(span)).finally(() => span.end()));
  const ofTenant = (run) => context.with(propagation.setBaggage(context.active(), propagation.createBaggage({ tenant: { value: 'a b' } })), run);
  const tenant = () => propagation.getActiveBaggage()?.getEntry('tenant')?.value;`;

const jobs = `${api}
  import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  import pg from 'pg';
  export const own = async () => (await sleep(1), inSpan('own', tenant));
  export const traceOf = (_, ctx) => ctx.trace;
  export const pid = () => inSpan('own', () => process.pid);
  export async function* rows() { yield 1; await sleep(1); yield await inSpan('own', tenant); }
  export const parent = (_, ctx) => inSpan('step', () => ctx.cluster.call('own'));
  export const fails = () => { throw new RangeError('too far'); };
  export const crashesOnce = () => existsSync('crashed') || (writeFileSync('crashed', ''), process.exit(3));
  export const secondTime = (_, ctx) => { if (ctx.queued.attempt === 1) throw new Error('not yet'); return ctx.cluster.call('own'); };
  export const adds = async (_, ctx) => (await ctx.cluster.queue('work').add('own')).id;
  export async function query() {
    const client = new pg.Client(process.env.DATABASE);
    await client.connect();
    await client.query('SELECT 1').finally(() => client.end());
  }
  export const work = queue({ backoff: { first: 1 } });
  export const account = actor({
    durable: true,
    sends: true,
    init: () => ({ tenant: undefined }),
    apply: (state, tenant) => void (state.tenant = tenant),
    handlers: {
      pay: (_state, _args, ctx) => ctx.send({ kind: 'account', key: 'b' }, 'receive'),
      receive: (_state, _args, ctx) => (ctx.record(tenant() ?? 'none'), writeFileSync('received', tenant() ?? 'none')),
    },
  });`;

class Spans {
  readonly all: readonly Span[];

  constructor(project: Project) {
    const lines = readFileSync(project.path('spans'), 'utf8').trim().split('\n');
    this.all = lines.map((line) => JSON.parse(line) as Span);
  }

  /** The spans without a known parent. */
  get roots(): string[] {
    return this.all.flatMap(({ name, parent }) => (this.all.some(({ id }) => id === parent) ? [] : name)).sort();
  }

  /** The spans of a name, in the order of their ends. */
  named(name: string, kind: string): Span[] {
    return this.all.filter((span) => span.name === name && kinds[span.kind] === kind);
  }

  /** All that hangs below the root of this name, in one line. */
  below(root: string): string {
    const childrenOf = (of?: Span): string[] =>
      this.all
        .filter(({ parent, trace }) => parent === of?.id && trace === of?.trace)
        .map((span) => {
          const children = childrenOf(span);
          return `${span.name} (${kinds[span.kind]})${children.length === 0 ? '' : ` > [${children.join(', ')}]`}`;
        })
        .sort();
    return childrenOf(this.all.find(({ name, parent }) => name === root && parent === undefined)).join(', ');
  }
}

const call = (job: string, inside?: string): string =>
  `${job} (client) > [${job} (server)${inside === undefined ? '' : ` > [${inside}]`}]`;
const own = call('own', 'own (internal)');

describe('OpenTelemetry', { timeout: 120_000 }, () => {
  it.skipIf(lacksPostgres())(
    'follows each request of a service into its jobs, and sees nothing of Muster itself',
    { tags: 'long' },
    async () => {
      const server = await startPostgres();
      onTestFinished(() => server.stop());
      const project = new Project(jobs);
      const { output, errors } = await project.run(
        `${api}
      import { createServer } from 'node:http';
      const said = {};
      const step = async (name, run) => (said[name] = await ofTenant(() => inSpan(name, run)));
      const server = createServer(async (_, response) => response.end(await cluster.jobs.query())).listen(0, '127.0.0.1');
      await new Promise((resolve) => server.on('listening', resolve));
      await fetch('http://127.0.0.1:' + server.address().port, { headers: { connection: 'close' } });
      server.close();
      await step('child', () => cluster.jobs.parent());
      await step('scatter', () => cluster.scatter('rows', undefined, { parts: ['x', 'y'] }).toArray().then((all) => all.sort()));
      await step('map', () => cluster.map('own', [1, 2], { concurrency: 1, batch: 1 }).toArray());
      await step('failure', () => cluster.jobs.fails().catch(({ trace }) => typeof trace.traceparent));
      await step('retry', () => cluster.jobs.crashesOnce(undefined, { retry: { executor_lost: 1 } }));
      await step('queue', async () => (await cluster.queue('work').add('secondTime')).result());
      await step('adds', async () => cluster.queue('work').result(await cluster.jobs.adds()));
      await step('actor', async () => (await cluster.actor('account', 'a').call('pay'), whenThere('received')));
      const given = { traceparent: '00-' + 'a'.repeat(32) + '-' + 'b'.repeat(16) + '-01', correlationId: 'order-17' };
      await step('option', () => cluster.jobs.traceOf(undefined, { trace: given }));
      const unsampled = trace.setSpanContext(context.active(), { traceId: 'c'.repeat(32), spanId: 'd'.repeat(16), traceFlags: 0 });
      said.unsampled = await context.with(unsampled, () => ofTenant(() => cluster.jobs.parent()));
      console.log(JSON.stringify(said));
      await cluster.shutdown();`,
        { flags, env: { PROJECT: project.dir, DATABASE: server.url }, options: { database: server.url } },
      );
      expect(errors).toBe('');
      const spans = new Spans(project);
      const [given] = spans.named('traceOf', 'client');
      expect(JSON.parse(output)).toEqual({
        ...{ child: 'a b', scatter: [1, 1, 'a b', 'a b'], map: ['a b', 'a b'], failure: 'string', retry: true },
        ...{ queue: 'a b', adds: 'a b', unsampled: 'a b' },
        option: { traceparent: `00-${'a'.repeat(32)}-${given?.id}-01`, correlationId: 'order-17' },
      });
      expect(await project.read('received')).toBe('a b');
      expect(spans.roots.join(' ')).toBe('GET actor adds child failure map option queue retry scatter traceOf');
      expect(given?.parent).toBe('b'.repeat(16));

      expect(spans.below('GET')).toBe(call('query', 'pg.connect (client), pg.query:SELECT postgres (client)'));
      expect(spans.below('child')).toBe(call('parent', `step (internal) > [${own}]`));
      const part = call('rows', 'own (internal)');
      expect(spans.below('scatter')).toBe(`scatter rows (internal) > [${part}, ${part}]`);
      expect(spans.below('map')).toBe(`${own}, ${own}`);
      expect(spans.below('actor')).toBe(call('account.pay', call('account.receive')));
      expect(spans.below('queue')).toBe(
        `send work (producer) > [process work (consumer), process work (consumer) > [${own}]]`,
      );
      expect(spans.below('adds')).toBe(
        call('adds', 'send work (producer) > [process work (consumer) > [own (internal)]]'),
      );

      const common = { 'rpc.system.name': 'muster', 'muster.node': 'n1', 'muster.wait_ms': expect.any(Number) };
      for (const kind of ['client', 'server'])
        expect(spans.named('fails', kind)).toMatchObject([
          {
            error: 'too far',
            attributes: { ...common, 'rpc.method': 'fails', 'error.type': 'job_failed' },
            events: expect.arrayContaining([
              expect.objectContaining({
                attributes: expect.objectContaining({ 'exception.stacktrace': expect.stringContaining('jobs.js') }),
              }),
            ]),
          },
        ]);
      const [retried] = spans.named('crashesOnce', 'client');
      expect(retried).toMatchObject({
        attributes: { 'muster.attempt': 2 },
        events: [{ attributes: { 'error.type': 'executor_lost' } }],
      });
      expect(retried?.error).toBeUndefined();
      const attempts = spans
        .named('process work', 'consumer')
        .filter(({ attributes }) => attributes['muster.job'] === 'secondTime');
      expect(attempts.map(({ attributes, error }) => [attributes['muster.attempt'], error])).toEqual([
        [1, 'not yet'],
        [2, undefined],
      ]);
    },
  );

  it("does not count what an exporter starts at the end of a job's own span as a leftover", async () => {
    const project = new Project(`${api}
      import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
      import { job } from 'muster/jobs';
      const onEnd = ({ name }) => name === 'own' && setTimeout(() => setTimeout(() => writeFileSync('exported', 'x'), 3_000), 1).unref();
      new NodeTracerProvider({ spanProcessors: [{ onStart() {}, onEnd, forceFlush: async () => {} }] }).register();
      export const pid = job({ isolation: 'shared', run: () => inSpan('own', () => process.pid) });
      export const outlast = job({ isolation: 'shared', run: () => whenThere('exported') });`);
    const { errors } = await project.run(
      'await Promise.all([cluster.jobs.outlast(), cluster.jobs.pid()]); await cluster.close();',
      { options: { executors: 1, leftovers: 'kill' } },
    );
    expect(errors).toBe('');
  });

  it('passes through processes without a tracer, and costs a strict node no executors', { tags: 'long' }, async () => {
    const project = new Project(jobs);
    project.write(
      'local.js',
      `${api}
      import { Cluster } from 'muster';
      const start = (execArgv) => Cluster.local({ jobs: 'jobs.js', leftovers: 'kill', nodes: 1, executors: 2, execArgv });
      const plain = await start([]);
      await inSpan('plain', () => plain.jobs.parent());
      await plain.close();
      const traced = await start(${JSON.stringify(flags)});
      // The runner of a node's queues has no tracer.
      console.log(await ofTenant(() => inSpan('queue', async () => (await traced.queue('work').add('parent')).result())));
      await traced.close();
      process.env.BATCHES = 'yes';
      const batching = await start(${JSON.stringify(flags)});
      const pids = new Set();
      await inSpan('many', async () => { for (let n = 0; n < 20; n += 1) pids.add(await batching.jobs.pid()); });
      console.log(pids.size <= 2);
      await batching.close();`,
    );
    const service = project.node([...flags, 'local.js'], { PROJECT: project.dir });
    await service.gone('the service', 90_000);
    expect(service.output).toBe('a b\ntrue\n');
    const spans = new Spans(project);
    expect(spans.roots).toEqual(['many', 'plain', 'queue']);
    // The batches of executors leave when those end.
    expect(spans.named('pid', 'server')).toHaveLength(20);
    expect(spans.below('plain')).toBe('parent (client) > [own (client)]');
    expect(spans.below('queue')).toBe(
      'send work (producer) > [process work (consumer) > [step (internal) > [own (server) > [own (internal)]]]]',
    );
  });
});
