import { JobError } from '@muster/rexi';
import { describe, expect, it, vi } from 'vitest';
import { InProcess, jobsOf } from '../../../coordinator/test/in-process.ts';
import { up } from '../../../coordinator/test/up.ts';
import { ClusterNode } from '../../../coordinator/src/session/node.ts';
import type { Cluster } from './cluster.ts';
import type { RowStream } from '../../../coordinator/src/request/row-stream.ts';

const alphabetical = (a: unknown, b: unknown): number => String(a).localeCompare(String(b));

const threeShards = [
  { id: 'a', nodes: ['w1', 'w2'] },
  { id: 'b', nodes: ['w2', 'w3'] },
  { id: 'c', nodes: ['w3', 'w1'] },
];

describe('A call', () => {
  it('rule 1: returns the value', async () => {
    const { world, cluster } = await up();
    expect(await world.run(cluster.call('answer'))).toBe(42);
    expect(await world.run(cluster.call('answer', { a: [1] }))).toEqual({ a: [1] });
    expect(await world.run(cluster.call('who', undefined, { node: 'w2' }))).toBe('w2');
    expect(cluster.nodes().map(({ load }) => load)).toEqual([0, 0, 0]);
  });

  it("throws the job's own error, rebuilt, after a single run", async () => {
    const { world, cluster } = await up();
    const error: unknown = await world.run(cluster.call('throws').catch((thrown: unknown) => thrown));
    expect(error).toBeInstanceOf(JobError);
    expect(error).toMatchObject({
      code: 'job_failed',
      job: 'throws',
      message: expect.stringMatching(/^boom/),
      cause: { message: 'boom' },
    });
    expect(world.started).toHaveLength(1);
  });

  it.each<[string, (cluster: Cluster) => Promise<unknown>]>([
    ['call', async (cluster) => cluster.call('throws')],
    ['call of an actor', async (cluster) => cluster.actor('nobody', 'x').call('nothing')],
    ['stream', async (cluster) => cluster.stream('nobody').toArray()],
    [
      'loop over a stream',
      async (cluster) => {
        let rows = 0;
        for await (const _ of cluster.stream('nobody')) rows += 1;
        return rows;
      },
    ],
  ])("has the caller's code in the stack of its error: %s", async (_what, ask) => {
    const { world, cluster } = await up();
    async function theCaller(): Promise<void> {
      await ask(cluster);
    }
    const error = await world.run(theCaller().catch((thrown: unknown) => thrown as Error));
    expect(error).toMatchObject({ stack: expect.stringMatching(/theCaller .*cluster\.full\.test\.ts/) as string });
  });

  it('asks another node if the first one lost its executor, and fails if all have', async () => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.call('dies'))).toBe('executor_lost it died');
    expect(world.started).toHaveLength(3);
  });

  it('fails with `unknown_job` for an unknown name', async () => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.call('nobody'))).toBe('unknown_job');
  });

  it('rejects a generator and kills its job', async () => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.call('count'))).toBe('bad_options');
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('rule 15: kills the job after its timeout', async () => {
    const { world, cluster } = await up();
    const called = world.clock.now();
    expect(await world.failure(cluster.call('hang', undefined, { timeout: 700 }))).toBe('deadline');
    expect(world.clock.now() - called).toBeLessThan(800);
    await world.clock.pass(300);
    expect(world.jobs).toEqual([]);
  });

  it('rule 15: times out even if the node does not react', async () => {
    const { world, cluster } = await up(['w1']);
    world.silence('coordinator');
    const called = world.clock.now();
    expect(await world.failure(cluster.call('hang', undefined, { timeout: 700 }))).toBe('deadline');
    expect(world.clock.now() - called).toBeLessThan(800);
  });

  it('rule 15: sends the time that is left when it leaves, not when it was made', async () => {
    const { world, cluster } = await up(['w1']);
    const [guardian] = world.guardians.alive;
    await world.run(guardian?.kill() ?? Promise.resolve());
    const call = world.failure(cluster.call('hang', undefined, { timeout: 700 }));
    await call;
    const left = world.everyNode[0]?.executors.started.at(-1)?.timeLeft ?? 0;
    expect(left).toBeGreaterThan(600);
    expect(left).toBeLessThanOrEqual(700);
  });

  it('rule 6: has a message timeout, which a ping resets', async () => {
    const { world, cluster } = await up(['w1']);
    expect(await world.failure(cluster.call('hang', undefined, { messageTimeout: 1_000 }))).toBe('timeout message');
    expect(await world.run(cluster.call('pinging', undefined, { messageTimeout: 1_000 }))).toBe('awake');
    expect(await world.failure(cluster.call('pinging', undefined, { messageTimeout: 1_000, timeout: 2_000 }))).toBe(
      'deadline',
    );
  });

  it('is cancelled by its signal before and during the run', async () => {
    const { world, cluster } = await up();
    const stop = new AbortController();
    const call = world.failure(cluster.call('hang', undefined, { signal: stop.signal }));
    await world.clock.pass(100);
    expect(world.jobs).not.toEqual([]);
    stop.abort(new Error('enough'));
    expect(await call).toBe('cancelled');
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
    expect(await world.failure(cluster.call('hang', undefined, { signal: stop.signal }))).toBe('cancelled');
  });

  it('passes on progress and log lines of its job', async () => {
    const { world, cluster } = await up(['w1']);
    const heard: unknown[] = [];
    await world.run(
      cluster.call('telling', undefined, {
        onProgress: (value) => heard.push(value),
        onLog: (line) => heard.push(line),
      }),
    );
    expect(heard).toEqual([0.5, { said: 'w1' }]);
  });

  it('fails if its callback throws, without affecting other requests', async () => {
    const { world, cluster } = await up(['w1']);
    const onProgress = (): never => {
      throw new Error('my own bug');
    };
    expect(await world.failure(cluster.call('telling', undefined, { onProgress }))).toBe('cancelled');
    expect(await world.run(cluster.call('answer'))).toBe(42);
  });

  it('sends nothing if its arguments cannot be sent', async () => {
    const { world, cluster } = await up(['w1']);
    expect(await world.failure(cluster.call('answer', { f: () => 1 }))).toBe('not_serializable args.f');
    expect(world.started).toEqual([]);
  });

  it('fails if it exceeds the message size, and leaves nothing behind', async () => {
    const { world, cluster } = await up(['w1'], { world: { constants: { message: 10_000 } } });
    expect(await world.failure(cluster.call('answer', 'x'.repeat(20_000)))).toBe('not_serializable message');
    expect(cluster.nodes()[0]?.load).toBe(0);
    expect(await world.run(cluster.call('answer'))).toBe(42);
  });
});

describe('A stream', () => {
  it('rule 5: yields all rows in order, once', async () => {
    const { world, cluster } = await up();
    expect(await world.run(cluster.stream('count', { count: 25 }).toArray())).toEqual(
      Array.from({ length: 25 }, (_, i) => i),
    );
  });

  it('rule 4: continues beyond its window as rows are consumed', async () => {
    const { world, cluster } = await up(['w1'], { world: { constants: { windowRows: 8 } } });
    const stream = cluster.stream<number>('single', { count: 100 });
    expect(await world.run(stream.toArray())).toHaveLength(100);
  });

  it('rule 4: stops a producer at its window while nobody reads, and repeats its acks', async () => {
    const { world, cluster } = await up(['w1'], { world: { constants: { windowRows: 8 } } });
    const stream = cluster.stream<number>('single', { count: 100 });
    expect((await world.run(stream.next())).value).toBe(0);
    await world.clock.pass(300_000);
    const [job] = world.everyNode[0]?.agent.jobs.all ?? [];
    expect(job?.state).toBe('parked');
    expect(job?.sent.rows).toBeLessThanOrEqual(8 + 1);
    expect(job?.acked.rows).toBeLessThanOrEqual(1);
    expect(await world.run(stream.toArray())).toHaveLength(99);
  });

  it('does not time out a part while the consumer is busy', async () => {
    const { world, cluster } = await up(['w1'], { world: { constants: { windowRows: 2 } } });
    const rows: number[] = [];
    const stream = cluster.stream<number>('count', { count: 12 }, { messageTimeout: 1_000 });
    const reading = (async () => {
      for await (const batch of stream.batches()) {
        rows.push(...batch);
        await new Promise<void>((resolve) => world.clock.after(5_000, resolve));
      }
    })();
    await world.run(reading);
    expect(rows).toHaveLength(12);
  });

  it('kills its job if the reader leaves early', async () => {
    const { world, cluster } = await up();
    const reading = (async () => {
      for await (const row of cluster.stream('endless')) return row;
      return undefined;
    })();
    expect(await world.run(reading)).toBe(1);
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('ends at its limit, which may be 0', async () => {
    const { world, cluster } = await up();
    expect(await world.run(cluster.stream('count', { count: 25 }, { limit: 5 }).toArray())).toEqual([0, 1, 2, 3, 4]);
    expect(await world.run(cluster.stream('count', { count: 25 }, { limit: 0 }).toArray())).toEqual([]);
  });

  it('rule 5: delivers the rows before a failure, then the error', async () => {
    const { world, cluster } = await up();
    const stream = cluster.stream<number>('half');
    const rows: number[] = [];
    const reading = (async () => {
      for await (const row of stream) rows.push(row);
    })();
    expect(await world.failure(reading)).toBe('job_failed');
    expect(rows).toEqual([1, 2]);
  });

  it('serves concurrent readers in order', async () => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('count', { count: 6 });
    const asked = await world.run(Promise.all(Array.from({ length: 8 }, () => stream.next())));
    expect(asked.map(({ value }) => value)).toEqual([0, 1, 2, 3, 4, 5, undefined, undefined]);
  });
});

/** Jobs that return their value of `parts`. One of them starts slowly. */
const partly: typeof jobsOf = (id) => {
  const own = ({ shard }: { shard: unknown }): unknown => (shard as { part: unknown }).part;
  return {
    ...jobsOf(id),
    part: { steps: (call) => [{ do: 'end', value: own(call) }] },
    late: { stream: true, takes: 2_000, steps: (call) => [{ do: 'rows', rows: [own(call)] }] },
  };
};

describe('A scatter', () => {
  it('runs one job per shard and tells each its shard', async () => {
    const { world, cluster } = await up(undefined, { shards: threeShards });
    expect((await world.run(cluster.scatter('shard').toArray())).toSorted(alphabetical)).toEqual(['a', 'b', 'c']);
    expect(await world.run(cluster.scatter('shard', undefined, { over: ['b'] }).toArray())).toEqual(['b']);
    expect(world.started).toHaveLength(4);
  });

  it('runs one job per node', async () => {
    const { world, cluster } = await up();
    expect(
      (await world.run(cluster.scatter('who', undefined, { over: 'nodes' }).toArray())).toSorted(alphabetical),
    ).toEqual(['w1', 'w2', 'w3']);
  });

  it('runs one job per value of `parts`, spread over the nodes', async () => {
    const { world, cluster } = await up(['w1', 'w2', 'w3'], { scripts: partly });
    const parts = Array.from({ length: 12 }, (_, n) => ({ n }));
    const replies = await world.run(cluster.all('part', undefined, { parts }));
    expect(replies.map(({ shard, value }) => [shard, value])).toEqual(parts.map((part, i) => [i, part]));
    for (const id of ['w1', 'w2', 'w3']) expect(replies.filter(({ node }) => node === id)).toHaveLength(4);
    expect(await world.run(cluster.all('part', undefined, { parts: [] }))).toEqual([]);
    expect(() => cluster.scatter('part', undefined, { parts, over: 'nodes' })).toThrow(/remove one of them/);
  });

  it('moves a value to another node if its job is lost, but not if the job throws or is slow', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: partly });
    const rows = cluster.unordered('late', undefined, { parts: [1, 2, 3, 4] });
    const taken = world.run(rows.toArray());
    await world.clock.pass(1_000);
    expect(world.started).toHaveLength(4);
    await world.nodes.get('w1')?.crash();
    expect(new Set(await taken)).toEqual(new Set([1, 2, 3, 4]));
    expect(world.started).toHaveLength(6);
    expect(await world.failure(cluster.scatter('throws', undefined, { parts: [1] }).toArray())).toBe('incomplete');
    expect(world.started).toHaveLength(7);
  });

  it('sends shared arguments once per node, in one message', async () => {
    const shards = Array.from({ length: 20 }, (_, id) => ({ id, nodes: ['w1'] }));
    const { world, cluster } = await up(['w1'], { shards });
    expect(await world.run(cluster.scatter('shard').toArray())).toHaveLength(20);
    expect(world.guardians.all[0]?.said.filter(({ is }) => is === 'registered')).not.toEqual([]);
  });

  it('merges rows in order', async () => {
    const { world, cluster } = await up();
    const args = { count: 200, by: 3 };
    const rows = await world.run(cluster.scatter<number>('count', args, { merge: {} }).toArray());
    expect(rows).toEqual(rows.toSorted((a, b) => a - b));
    expect(rows).toHaveLength(600);
  });

  it('fails and kills its jobs if the merge comparison throws', async () => {
    const { world, cluster } = await up();
    const compare = (): never => {
      throw new TypeError('my own bug');
    };
    const stream = cluster.scatter('endless', undefined, { merge: { compare } });
    expect(await world.failure(stream.next())).toBe('TypeError: my own bug');
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('reduces all rows to one value', async () => {
    const { world, cluster } = await up();
    const options = { initial: 0, reduce: (sum: number, row: number) => sum + row };
    expect(await world.run(cluster.reduce<number, number>('count', { count: 10 }, options))).toBe(3 * 45);
  });

  it('ends at its limit and cancels the remaining jobs', async () => {
    const { world, cluster } = await up();
    expect(await world.run(cluster.scatter('endless', undefined, { limit: 4 }).toArray())).toHaveLength(4);
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('never lets a part compute more rows than the whole request needs', async () => {
    const { world, cluster } = await up(['w1']);
    const options = { merge: {}, skip: 2, limit: 3 };
    expect(await world.run(cluster.scatter('count', { count: 100 }, options).toArray())).toEqual([2, 3, 4]);
    expect(world.nodes.get('w1')?.executors.executors[0]?.heard).toContain('start 1 5');
  });

  it('throws one error that lists the missing parts, or returns them with `partial`', async () => {
    const { world, cluster } = await up(undefined, { shards: [...threeShards, { id: 'lost', nodes: ['w9'] }] });
    const error = await world.run(
      cluster
        .scatter('shard')
        .toArray()
        .catch((thrown: unknown) => thrown),
    );
    expect(error).toMatchObject({ code: 'incomplete', parts: [{ shard: 'lost', error: { code: 'bad_options' } }] });
    const partial = cluster.scatter('shard', undefined, { partial: true });
    expect((await world.run(partial.toArray())).toSorted(alphabetical)).toEqual(['a', 'b', 'c']);
    expect(partial.missing.map(({ shard }) => shard)).toEqual(['lost']);
  });

  it('replaces the attempts at a node that dies before it has delivered rows', async () => {
    const { world, cluster } = await up(undefined, { shards: threeShards });
    const stream = cluster.scatter<number>('slowly', { count: 5 }, { merge: {} });
    const reading = world.run(stream.toArray());
    await world.clock.pass(50);
    await world.nodes.get('w1')?.crash();
    expect(await reading).toEqual([0, 0, 0, 1, 1, 1, 2, 2, 2, 3, 3, 3, 4, 4, 4]);
    expect(stream.stats.replaced).toBeGreaterThan(0);
  });

  it('rule 16: does not start an attempt whose node is lost, but the next one', async () => {
    const { world, cluster } = await up(undefined, { shards: [{ id: 1, nodes: ['w1', 'w2'] }] });
    const holds = vi.spyOn(ClusterNode.prototype, 'holds').mockReturnValueOnce(false);
    const stream = cluster.scatter('count');
    expect(await world.run(stream.toArray())).toEqual([0, 1, 2]);
    holds.mockRestore();
    expect(stream.stats).toMatchObject({ replaced: 1, cancelled: 1 });
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('races attempts: the first one that is ready runs, the others are cancelled', async () => {
    const { world, cluster } = await up(undefined, { shards: [{ id: 1, nodes: ['w1', 'w2', 'w3'] }] });
    expect(await world.run(cluster.scatter('count', undefined, { race: true }).toArray())).toEqual([0, 1, 2]);
    expect(world.started).toHaveLength(3);
    await world.clock.pass(500);
    expect(world.jobs).toEqual([]);
  });

  it('casts another attempt if the first one is not ready in time', async () => {
    const world = new InProcess();
    await world.node('w1', { ...jobsOf('w1'), count: { stream: true, takes: Infinity, steps: [] } });
    await world.node('w2', jobsOf('w2'));
    const cluster = await world.connect({ shards: [{ id: 1, nodes: ['w1', 'w2'] }] });
    const began = world.clock.now();
    const streams = [cluster.scatter('count'), cluster.scatter('count')];
    for (const stream of streams) expect(await world.run(stream.toArray())).toEqual([0, 1, 2]);
    expect(world.clock.now() - began).toBeLessThan(1_000);
    await world.run(cluster.close());
    expect(world.jobs).toEqual([]);
  });

  it('of a generator works before any node has reported that it is one', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'));
    const cluster = world.handle();
    expect(await world.run(cluster.scatter('count').toArray())).toEqual([0, 1, 2]);
    await world.run(cluster.close());
  });

  it('kills with one message per node', async () => {
    const shards = Array.from({ length: 30 }, (_, id) => ({ id, nodes: [`w${(id % 3) + 1}`] }));
    const { world, cluster } = await up(undefined, { shards });
    const kills: number[] = [];
    for (const { agent } of world.everyNode) {
      const kill = agent.jobs.termination.kill.bind(agent.jobs.termination);
      agent.jobs.termination.kill = (session, message, by) => (
        kills.push(message.counters.length),
        kill(session, message, by)
      );
    }
    const stream = cluster.scatter('endless');
    await world.run(stream.next());
    await world.run(stream.return());
    await world.clock.pass(1_000);
    expect(kills).toEqual([10, 10, 10]);
    expect(world.jobs).toEqual([]);
  });
});

describe('The jobs of a handle', () => {
  it('can be called, streamed, scattered and reduced by name', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const jobs = cluster.jobs as unknown as Record<string, Verbs>;
    expect(await world.run(jobs['answer']?.(7) ?? Promise.reject(new Error('no verb')))).toBe(7);
    expect(await world.run(jobs['count']?.stream({ count: 2 }).toArray() ?? Promise.resolve([]))).toEqual([0, 1]);
    expect(await world.run(jobs['who']?.scatter().toArray() ?? Promise.resolve([]))).toHaveLength(2);
    const sum = { initial: 0, reduce: (all: number, row: number) => all + row };
    expect(await world.run(jobs['count']?.reduce({ count: 3 }, sum) ?? Promise.resolve(0))).toBe(6);
    expect(jobs['then']).toBeUndefined();
    expect(jobs['answer']).toBe(jobs['answer']);
  });
});

/** The methods of a job, without types. */
interface Verbs {
  (args?: unknown): Promise<unknown>;
  stream(args?: unknown): RowStream<unknown>;
  scatter(args?: unknown): RowStream<unknown>;
  reduce(args: unknown, options: { initial: number; reduce: (all: number, row: number) => number }): Promise<number>;
}

describe('A request that can never succeed fails before a job runs', () => {
  it('stream of a function', async () => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.stream('answer').toArray())).toBe('bad_options');
    expect(world.started).toEqual([]);
  });

  it('call of a generator', async () => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.call('count'))).toBe('bad_options');
    expect(world.started).toEqual([]);
  });

  it('shard at unknown nodes, which lists the known ones', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 1, nodes: ['q', 'r'] }] });
    const error = await world.run(cluster.call('answer', undefined, { shard: 1 }).catch((thrown: unknown) => thrown));
    expect(error).toMatchObject({ code: 'bad_options', retryable: false, text: expect.stringContaining('w1, w2') });
    const scattered = await world.run(
      cluster
        .scatter('answer')
        .toArray()
        .catch((thrown: unknown) => thrown),
    );
    expect(scattered).toMatchObject({ code: 'incomplete', retryable: false });
  });

  it('except for a shard with one known replica, whose error is reported', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 1, nodes: ['w1', 'q'] }] });
    expect(await world.failure(cluster.call('dies', undefined, { shard: 1 }))).toMatch(/^executor_lost/);
  });

  it('listener for an unknown event', async () => {
    const { cluster } = await up(['w1']);
    expect(() => cluster.on('nod' as 'node', () => undefined)).toThrow(
      'Unknown event "nod"; known events: node, trouble, request, fenced.',
    );
    expect(() => cluster.once('node', () => undefined)).not.toThrow();
  });
});

describe('A draining node', () => {
  it('rule 7: gets no new jobs and finishes its running ones', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const running = world.run(cluster.call('slow', 2_000, { node: 'w1' }));
    await world.clock.pass(100);
    void world.nodes.get('w1')?.agent.drain(30_000);
    await world.clock.pass(100);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['draining', 'up']);
    for (let calls = 0; calls < 4; calls += 1) expect(await world.run(cluster.call('who'))).toBe('w2');
    expect(await running).toBe('w1');
  });

  it('rule 7: answers `maintenance` to a late cast, and another replica is asked', async () => {
    const { world, cluster } = await up(['w1', 'w2'], {
      shards: [
        { id: 1, nodes: ['w1', 'w2'] },
        { id: 2, nodes: ['w2', 'w1'] },
      ],
    });
    world.nodes.get('w1')?.agent.jobs.termination.drain(30_000);
    expect(await world.run(cluster.scatter('who').toArray())).toEqual(['w2', 'w2']);
  });
});

describe('A request to a node', () => {
  it('is answered, or rejected with an explanation if it is unknown', async () => {
    const { world, cluster } = await up(['w1']);
    expect(await world.run(cluster.request('w1', 'ping'))).toBe('pong');
    expect(await world.failure(cluster.request('w1', 'nonsense' as 'stats'))).toBe('bad_options');
    expect(await world.failure(cluster.request('w7', 'ping'))).toBe('bad_options');
  });

  it('waits for its turn if there are too many at once', async () => {
    const { world, cluster } = await up(['w1']);
    const job = cluster.call('slow', 1_000);
    const asked = Array.from({ length: 1_500 }, () => cluster.request('w1', 'ping'));
    expect(new Set(await world.run(Promise.all(asked)))).toEqual(new Set(['pong']));
    expect(await world.run(job)).toBe('w1');
  });

  it('fails with `closed` when the handle is closed', async () => {
    const { world, cluster } = await up(['w1']);
    world.silence('coordinator');
    const began = world.clock.now();
    const asked = cluster.request('w1', 'ping').catch((error: unknown) => [error, world.clock.now() - began]);
    const closing = cluster.close();
    const told = { code: 'closed', message: 'The cluster handle was closed. (node w1)' };
    expect(await world.run(asked)).toMatchObject([told, 0]);
    await world.run(closing);
  });
});
