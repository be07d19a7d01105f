import { ClusterError, JobError, valueLimits } from '@muster/rexi';
import { count } from '@muster/rexi/reduction';
import type { JobContext } from '@muster/worker/jobs';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { partials } from '@muster/worker/jobs';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import { ScatterError } from '../request/exit-error.ts';
import { QuorumError } from '../operations/quorum-error.ts';
import type { RowStream } from '../request/row-stream.ts';

/** The part of `ctx.cluster` that the tests use. The umbrella package adds its type. */
type Inside = JobContext & { readonly cluster: Cluster<Record<string, (...all: unknown[]) => Promise<unknown>>> };
type Task = (ctx: Inside) => unknown;

/** Each test defines what the job does. Code cannot be sent, so the job looks it up. */
const tasks: Task[] = [];
const task = (run: Task): number => tasks.push(run) - 1;
/** Jobs that started and ended, in order. */
let begun: string[] = [];
let ended: string[] = [];

const jobs = {
  leaf: async ({ n }: { n: number }): Promise<number> => n + 1,
  who: async (_: unknown, { node }: JobContext): Promise<string> => node,
  about: async (_: unknown, { trace, deadline }: JobContext): Promise<unknown> => ({
    trace,
    hasEnd: deadline !== undefined,
  }),
  throws: async (): Promise<never> => Promise.reject(Object.assign(new RangeError('boom'), { code: 'E_BOOM' })),
  picky: async (_: unknown, { node }: JobContext): Promise<string> =>
    node === 'w1' ? Promise.reject(new Error('not here')) : node,
  says: async (_: unknown, { log, progress }: JobContext): Promise<string> => {
    log('a line');
    progress(7);
    return 'said';
  },
  async *count({ count: most = 3, size = 0 }: { count?: number; size?: number }): AsyncGenerator<unknown> {
    for (let n = 0; n < most; n += 1) yield size === 0 ? n : { n, text: 'x'.repeat(size) };
  },
  echo: async (value: unknown): Promise<unknown> => value,
  async *echoes(sizes: readonly number[]): AsyncGenerator<Buffer> {
    for (const size of sizes) yield Buffer.alloc(size);
  },
  async *groups(_: unknown, ctx: JobContext): AsyncGenerator<unknown> {
    yield* partials(ctx, [1, 2, 3], { by: (n) => [n % 2, n], of: { numbers: count() } });
  },
  async *endless(name: string, { signal }: JobContext): AsyncGenerator<number> {
    begun.push(name);
    try {
      for (let n = 0; !signal.aborted; n += 1) yield n;
    } finally {
      ended.push(name);
    }
  },
  hang: (name: string, { signal }: JobContext): Promise<unknown> => {
    begun.push(name);
    return new Promise((_, reject) =>
      signal.addEventListener('abort', () => {
        ended.push(name);
        reject(signal.reason as Error);
      }),
    );
  },
  does: async (which: number, ctx: Inside): Promise<unknown> => tasks[which]?.(ctx),
  async *yields(which: number, ctx: Inside): AsyncGenerator<unknown> {
    yield* tasks[which]?.(ctx) as AsyncIterable<unknown>;
  },
  counter: actor({
    init: () => ({ count: 0 }),
    handlers: {
      add: async (state: { count: number }, by: number) => (state.count += by),
      addLeaf: async (state: { count: number }, n: number, ctx) =>
        (state.count += (await (ctx as unknown as Inside).cluster.call('leaf', { n })) as number),
    },
  }),
};

async function scene(nodes: readonly string[] = ['w1', 'w2'], options: Parameters<typeof up>[1] = {}) {
  [begun, ended] = [[], []];
  const { world, cluster } = await up(nodes, { module: jobs, ...options });
  /** The result of a job of the cluster that runs this function. */
  const inside = <T>(run: (ctx: Inside) => T, rest = {}): Promise<Awaited<T>> =>
    world.run(cluster.call('does', task(run), rest)) as Promise<Awaited<T>>;
  return { world, cluster, inside };
}

describe('A job that makes requests', () => {
  it('calls another job by its name or through `jobs`', async () => {
    const { inside } = await scene();
    expect(await inside(({ cluster }) => cluster.call('leaf', { n: 1 }))).toBe(2);
    expect(
      await inside(({ cluster }) => (cluster.jobs as unknown as { leaf(args: unknown): unknown }).leaf({ n: 2 })),
    ).toBe(3);
  });

  it('gets the same answers as an outside caller from every method', async () => {
    const { inside, world, cluster } = await scene();
    const sum = (a: number, b: number): number => a + b;
    const asks: ((on: Cluster) => Promise<unknown>)[] = [
      (on) => on.hedged('leaf', { n: 1 }),
      (on) => on.quorum('leaf', { n: 1 }),
      (on) => on.all('who', undefined, { over: 'nodes' }),
      (on) => on.broadcast('leaf', { n: 1 }).then(({ nodes, replied }) => ({ nodes, replied })),
      (on) => on.stream('count', {}).toArray(),
      (on) => on.stream('count', { count: 10 }, { limit: 4 }).toArray(),
      (on) => on.scatter('count', {}, { over: 'nodes', merge: {} }).toArray(),
      (on) => on.merge('count', {}, { over: 'nodes', skip: 1 }).toArray(),
      (on) =>
        on
          .unordered('count', {}, { parts: [1, 2, 3] })
          .toArray()
          .then((rows) => rows.length),
      (on) => on.reduce('groups', undefined, { over: 'nodes', groupLevel: 1 }),
      (on) => on.reduce('count', {}, { over: 'nodes', initial: 0, reduce: sum }),
      (on) => on.reduce('count', {}, { over: 'nodes', initial: 0, reduce: sum, partial: true }),
      (on) => on.call('who', undefined, { node: 'w2' }),
      (on) => on.actor('counter', 'a').call('add', 0),
    ];
    for (const ask of asks) {
      const expected = await world.run(ask(cluster));
      expect(await inside((ctx) => ask(ctx.cluster as unknown as Cluster)), String(ask)).toEqual(expected);
    }
  });

  it('catches the same errors as an outside caller', async () => {
    const { inside, world, cluster } = await scene();
    const asks: ((on: Cluster) => Promise<unknown>)[] = [
      (on) => on.call('throws'),
      (on) => on.call('nothing'),
      (on) => on.call('leaf', {}, { node: 'w9' }),
      (on) => on.call('leaf', {}, { tiemout: 5 } as never),
      (on) => on.scatter('picky', undefined, { over: 'nodes' }).toArray(),
      (on) => on.quorum('who'),
      (on) => on.call('hang', 'x', { timeout: 50 }),
      (on) => on.call('leaf', Symbol('x')),
    ];
    for (const ask of asks) {
      const outside = await world.run(ask(cluster).catch((error: unknown) => error as ClusterError));
      await inside(async (ctx) => {
        const error = await ask(ctx.cluster as unknown as Cluster).catch((caught: unknown) => caught as ClusterError);
        const { code, text, node, retryable, name } = outside as ClusterError;
        expect(error, String(ask)).toMatchObject({ code, text, node, retryable, name });
        for (const kind of [ClusterError, JobError, ScatterError, QuorumError])
          expect(error instanceof kind, `${kind.name} of ${String(ask)}`).toBe(outside instanceof kind);
      });
    }
    await inside(async (ctx) => {
      const error = await ctx.cluster.call('throws').catch((caught: unknown) => caught as JobError);
      expect((error as JobError).cause).toMatchObject({ name: 'RangeError', code: 'E_BOOM', message: 'boom' });
    });
  });

  it('rejects functions that would have to leave the job', async () => {
    const { inside } = await scene();
    const code = await inside(async ({ cluster }) => {
      const merge = cluster.merge('count', {}, { compare: (a: number, b: number) => a - b } as never);
      return merge.toArray().catch((error: unknown) => (error as ClusterError).message);
    });
    expect(code).toContain('compare is a function, which the coordinator cannot call');
  });

  it('gets progress and log lines of its children', async () => {
    const { inside } = await scene();
    const heard = await inside(async ({ cluster }) => {
      const said: unknown[] = [];
      const value = await cluster.call('says', undefined, {
        onLog: (line) => said.push(line),
        onProgress: (at) => said.push(at),
      });
      return [...said, value];
    });
    expect(heard).toHaveLength(3);
    expect(heard).toEqual(expect.arrayContaining([7, 'said', expect.objectContaining({ message: 'a line' })]));
  });

  it('may have a tracestate of its own, which is shortened like any other', async () => {
    const { inside } = await scene();
    const entries = ['a', 'b', 'c'].map((key) => `${key}=${'7'.repeat(198)}`);
    const trace = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, tracestate: entries.join() };
    const about = await inside(({ cluster }) => cluster.call('about', undefined, { trace }));
    expect(about).toMatchObject({ trace: { tracestate: entries.slice(0, 2).join() } });
  });

  it('passes on its trace and its remaining time', async () => {
    const { inside } = await scene();
    const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
    const options = { trace: { traceparent, correlationId: 'order 7' }, timeout: 5_000 };
    const about = (await inside(({ cluster }) => cluster.call('about'), options)) as { trace: { traceparent: string } };
    expect(about).toMatchObject({ hasEnd: true, trace: { correlationId: 'order 7' } });
    expect(about.trace.traceparent).toContain('4bf92f3577b34da6a3ce929d0e0e4736');
  });

  it('reads rows of all sizes in one stream', async () => {
    const { inside } = await scene();
    const sizes = await inside(async ({ cluster }) => {
      const rows = cluster.scatter('count', { count: 5, size: 700_000 }, { over: 'nodes' }) as RowStream<{
        text: string;
      }>;
      const seen: number[] = [];
      for await (const { text } of rows) seen.push(text.length);
      return seen;
    });
    expect(sizes).toEqual(Array.from({ length: 10 }, () => 700_000));
  });

  it('sends and receives values up to the message size, and empty ones', async () => {
    const { inside } = await scene(['w1']);
    const most = valueLimits.bytes - 32;
    const sizes = await inside(async ({ cluster }) => {
      const echoed = (await cluster.call('echo', Buffer.alloc(most))) as Buffer;
      const rows = (await cluster.stream('echoes', [most, 1, 0]).toArray()) as Buffer[];
      return [echoed.length, ...rows.map(({ length }) => length)];
    });
    expect(sizes).toEqual([most, most, 1, 0]);
  });

  it('can make many requests at once', async () => {
    const { inside } = await scene();
    const values = await inside(({ cluster }) =>
      Promise.all(Array.from({ length: 200 }, (_, n) => cluster.call('leaf', { n }))),
    );
    expect(values).toEqual(Array.from({ length: 200 }, (_, n) => n + 1));
  });

  it('can be a generator or handle a message to an actor', async () => {
    const { world, cluster } = await scene();
    const rows = task(({ cluster: own }) => own.scatter('count', {}, { over: 'nodes' }));
    expect(await world.run(cluster.stream('yields', rows).toArray())).toHaveLength(6);
    expect(await world.run(cluster.actor('counter', 'b').call('addLeaf', 4))).toBe(5);
  });

  it('can be nested five levels deep', async () => {
    const { inside } = await scene();
    const deep =
      (level: number): Task =>
      ({ cluster }) =>
        level === 0 ? cluster.call('leaf', { n: 0 }) : cluster.call('does', task(deep(level - 1)));
    expect(await inside(deep(5))).toBe(1);
  });

  it('is served even if jobs like it occupy every request slot', async () => {
    const { world, cluster } = await scene(['w1'], { admission: { running: 2, waiting: 2 } });
    const parent = task(({ cluster: own }) => own.call('leaf', { n: 1 }));
    const all = Promise.all([1, 2, 3, 4].map(() => cluster.call('does', parent)));
    expect(await world.run(all)).toEqual([2, 2, 2, 2]);
  });
});

describe('Children end with their parent', () => {
  const child: Task = ({ cluster }) => cluster.call('hang', 'child');

  it('if it returns without waiting for them', async () => {
    const { world, inside } = await scene();
    await inside((ctx) => {
      void Promise.resolve(child(ctx)).catch(() => undefined);
      return new Promise((resolve) => setImmediate(resolve));
    });
    await world.clock.pass(300);
    expect([begun, ended]).toEqual([begun, begun]);
    expect(world.jobs).toEqual([]);
  });

  it('if it throws, is cancelled, or times out', async () => {
    const { world, cluster } = await scene();
    const leaving = new AbortController();
    const ends: [Task, object][] = [
      [async (ctx) => Promise.race([child(ctx), ctx.cluster.call('throws')]), {}],
      [child, { signal: leaving.signal }],
      [child, { timeout: 200 }],
    ];
    for (const [run, options] of ends) {
      const over = world.failure(cluster.call('does', task(run), options));
      await world.clock.pass(50);
      leaving.abort();
      await over;
      await world.clock.pass(300);
      expect(world.jobs).toEqual([]);
    }
    expect(ended).toEqual(begun);
    expect(begun.length).toBeGreaterThan(1);
  });

  it('if their coordinator is killed', async () => {
    const { world, cluster } = await scene();
    cluster.call('does', task(child)).catch(() => undefined);
    await world.clock.pass(50);
    expect(begun).toEqual(['child']);
    world.killCoordinator();
    await world.clock.pass(1_000);
    expect([ended, world.jobs]).toEqual([['child'], []]);
  });

  it('if its node is lost', async () => {
    const { world, cluster } = await scene();
    const over = world.failure(
      cluster.call(
        'does',
        task(({ cluster: own }) => own.call('hang', 'child', { node: 'w2' })),
        { node: 'w1' },
      ),
    );
    await world.clock.pass(50);
    expect(begun).toEqual(['child']);
    await world.nodes.get('w1')?.crash();
    expect(await over).toContain('down');
    await world.clock.pass(300);
    expect(ended).toEqual(['child']);
  });

  it('if it left the loop early or aborted the signal', async () => {
    const { world, inside } = await scene();
    await inside(async ({ cluster }) => {
      for await (const row of cluster.stream('endless', 'left')) if (row === 2_000) break;
    });
    const leaving = new AbortController();
    const code = inside(({ cluster }) =>
      cluster
        .call('hang', 'aborted', { signal: leaving.signal })
        .catch((error: unknown) => (error as ClusterError).code),
    );
    leaving.abort();
    expect(await code).toBe('cancelled');
    await world.clock.pass(300);
    expect(ended).toEqual(begun);
  });
});

it('A slow parent slows its children down', async () => {
  const { inside } = await scene(['w1']);
  let made = 0;
  const big = task(async function* () {
    for (; made < 1_000; made += 1) yield 'x'.repeat(100_000);
  } as never);
  await inside(async ({ cluster }) => {
    const rows = cluster.stream('yields', big)[Symbol.asyncIterator]();
    await rows.next();
    for (let turn = 0; turn < 200; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    expect(made).toBeLessThan(40);
    await rows.return?.();
  });
});

it('A cancelled parent does not wait for its children, and ignores their errors', async () => {
  const { world, cluster } = await scene(['w1']);
  let seen: unknown;
  const run: Task = async ({ cluster: own }) => {
    void own.call('hang', 'floating');
    await own.call('hang', 'awaited').catch((error: unknown) => (seen = (error as ClusterError).code));
  };
  const leaving = new AbortController();
  const over = world.failure(cluster.call('does', task(run), { signal: leaving.signal }));
  await world.clock.pass(50);
  leaving.abort();
  expect(await over).toBe('cancelled');
  await world.clock.pass(20);
  expect(seen).toBe('cancelled');
  expect(world.jobs).toEqual([]);
});
