import { ClusterError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import { ScatterError } from './exit-error.ts';

/** How often the text occurs. */
const times = (text: string, what: string): number => text.split(what).length - 1;

const thrown = (promise: Promise<unknown>): Promise<ClusterError> =>
  promise.then(
    () => expect.unreachable(),
    (error: ClusterError) => error,
  );

describe('An error message', () => {
  it('says that no other replica could continue because rows were already delivered', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 's', nodes: ['w1', 'w2'] }] });
    const error = await world.run(thrown(cluster.stream('half', undefined, { shard: 's' }).toArray()));
    expect(error).toMatchObject({ name: 'JobError', code: 'job_failed', cause: { message: 'half way' } });
    expect(error.message).toMatch(/^half way; the caller already had rows of it, so no other replica could continue/);
    expect(times(error.message, 'shard s')).toBe(1);
  });

  it('does not say so if there was no other replica or no row', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 's', nodes: ['w1'] }] });
    for (const options of [{ shard: 's' }, {}]) {
      const error = await world.run(thrown(cluster.stream('half', undefined, options).toArray()));
      expect(error.message).toMatch(/^half way \(/);
    }
  });

  it('names each fact once if a session is lost during a call', async () => {
    const { world, cluster } = await up(['w1']);
    const call = thrown(cluster.call('hang'));
    await world.clock.pass(100);
    void world.nodes.get('w1')?.crash();
    const error = await world.run(call);
    expect(error.code).toBe('down');
    for (const what of ['job hang', 'node w1', 'ref ']) expect(times(error.message, what)).toBe(1);
  });

  it('names each fact once if a part of a scatter fails', async () => {
    const { world, cluster } = await up(['w1'], { shards: [{ id: 's', nodes: ['w1'] }] });
    const error = await world.run(thrown(cluster.scatter('throws').toArray()));
    expect(error).toBeInstanceOf(ScatterError);
    expect(error.message).toMatch(/^No answer for part s: boom/);
    for (const what of ['throws', 'w1', 'ref ']) expect(times(error.message, what)).toBe(1);
  });

  it('gives the number of missing parts, and shortens a long list', async () => {
    const parts = Array.from({ length: 40 }, (_, shard) => ({ shard, error: new ClusterError('down', 'gone') }));
    const { message } = new ScatterError('j', parts);
    expect(message).toMatch(/^No answer for 40 parts: 0, 1, 2, .*, 9 and 30 more. The first: gone \(job j\)$/);
  });

  it.each([
    [['down', 'overloaded'], true],
    [['down', 'job_failed'], false],
  ] as const)('is retryable only if every missing part is: %s', (codes, retryable) => {
    const parts = codes.map((code, shard) => ({ shard, error: new ClusterError(code, code) }));
    expect(new ScatterError('j', parts).retryable).toBe(retryable);
  });

  it('names each address once if no node can be reached', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'));
    const cluster = world.handle({ nodes: ['ws://nobody:1', 'ws://no.more:2'] });
    const error = await world.run(thrown(cluster.whenUp(1)));
    expect(error.code).toBe('unreachable');
    for (const address of ['ws://nobody:1', 'ws://no.more:2']) expect(times(error.message, address)).toBe(1);
    await world.run(cluster.close());
  });

  it('explains once why a requested node is not up', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    await world.nodes.get('w1')?.crash();
    await world.clock.pass(100);
    const error = await world.run(thrown(cluster.call('who', undefined, { node: 'w1' })));
    expect(error.message).toMatch(/^The node is not up \(dialling\): ws:\/\/w1.* cannot be reached/);
    for (const what of ['node w1', 'ws://']) expect(times(error.message, what)).toBe(1);
  });

  it("reports the job's own error, not that the node for the retry is down", async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    await world.nodes.get('w2')?.crash();
    await world.clock.pass(100);
    const error = await world.run(thrown(cluster.call('dies')));
    expect(error).toMatchObject({ code: 'executor_lost', node: 'w1' });
  });

  it('says what to check if a connection ends without an error', async () => {
    const { world, cluster } = await up(['w1']);
    const told: (string | undefined)[] = [];
    cluster.on('trouble', ({ trouble }) => told.push(trouble?.message));
    for (const link of world.links.coordinator) link.lose(50);
    await world.clock.pass(1_000);
    expect(told).toEqual([expect.stringMatching(/without an error.*node's log/)]);
    await world.run(cluster.close());
  });

  it('lists the known jobs for an unknown name', async () => {
    const { world, cluster } = await up(['w1']);
    const error = await world.run(thrown(cluster.call('anser')));
    expect(error.code).toBe('unknown_job');
    expect(error.message).toMatch(/^Unknown job "anser"; the node's jobs: answer, /);
    const many = Object.fromEntries(
      Array.from({ length: 100 }, (_, i) => [`job${i}`, jobsOf('x')['who'] ?? { steps: [] }]),
    );
    await world.node('w2', many);
    const other = world.handle();
    await world.run(other.whenUp(2));
    const bounded = await world.run(thrown(other.call('anser', undefined, { node: 'w2' })));
    expect(bounded.message).toMatch(/job0, .* and 80 more/);
    await world.run(other.close());
  });
});

describe('A request that can succeed without a lost node does not wait for it', () => {
  const lost = async () => {
    const shards = [
      { id: 1, nodes: ['w1'] },
      { id: 2, nodes: ['w2'] },
      { id: 3, nodes: ['w1', 'w2', 'w3'] },
    ];
    const { world, cluster } = await up(undefined, { shards });
    await world.nodes.get('w1')?.crash();
    await world.clock.pass(1_000);
    return { world, cluster };
  };

  it('in a quorum of the remaining replicas', async () => {
    const { world, cluster } = await lost();
    const began = world.clock.now();
    expect(await world.run(cluster.quorum('answer', undefined, { shard: 3 }))).toMatchObject({ value: 42, agreed: 2 });
    expect(world.clock.now() - began).toBeLessThan(500);
  });

  it('if partial results are allowed', async () => {
    const { world, cluster } = await lost();
    const options = { partial: true, timeout: 1_000 };
    for (const rows of [cluster.scatter('who', undefined, options), cluster.cover('who', undefined, options)]) {
      expect(await world.run(rows.toArray())).toHaveLength(2);
      expect(rows.missing.map(({ shard }) => shard)).toEqual([1]);
    }
  });

  it('but it includes a node that returns in time', async () => {
    const { world, cluster } = await lost();
    const replies = cluster.broadcast('who', undefined, { partial: true });
    await world.clock.pass(100);
    await world.node('w1', jobsOf('w1'), { listen: world.nodes.get('w1')?.address ?? '' });
    expect((await world.run(replies)).replied).toBe(3);
  });
});

describe('A permanent error fails at once', () => {
  it('a wrong secret', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'));
    const cluster = world.handle({ secret: 'another secret of some length' });
    const began = world.clock.now();
    expect(await world.failure(cluster.whenUp(1))).toBe('unauthorized');
    expect(await world.failure(cluster.call('answer'))).toBe('down');
    expect(world.clock.now() - began).toBeLessThan(500);
    await world.run(cluster.close());
  });

  it('except a wrong secret at one node if another node can answer', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'), { secret: Buffer.from('another secret of some length') });
    const cluster = world.handle({ nodes: [world.nodes.get('w1')?.address ?? '', 'ws://late:7'] });
    const isUp = cluster.whenUp(1);
    await world.clock.pass(500);
    await world.node('w2', jobsOf('w2'), { listen: 'ws://late:7' });
    await world.run(isUp);
    expect(await world.run(cluster.call('who'))).toBe('w2');
    expect(await world.failure(cluster.whenUp(2))).toBe('unauthorized');
    await world.run(cluster.close());
  });

  it('a secret that has changed, which stays the trouble of its node when the session ends', async () => {
    const { world, cluster } = await up(['w1']);
    const listen = world.nodes.get('w1')?.address ?? '';
    const codes: unknown[] = [];
    cluster.on('trouble', ({ trouble }) => codes.push(trouble?.code));
    void world.nodes.get('w1')?.crash();
    await world.clock.pass(100);
    await world.node('w1', jobsOf('w1'), { listen, secret: Buffer.from('another secret of some length') });
    await world.clock.pass(30_000);
    expect(cluster.nodes()).toMatchObject([{ state: 'dialling' }]);
    expect(codes.slice(codes.indexOf('unauthorized'))).toEqual(['unauthorized']);
  });

  it('for an unknown node name', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const began = world.clock.now();
    expect(await world.failure(cluster.call('answer', 1, { node: 'w9' }))).toBe('bad_options');
    expect(world.clock.now() - began).toBeLessThan(100);
  });

  it('except while a node has not reported its name yet', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'));
    const nodes = [world.nodes.get('w1')?.address ?? '', 'ws://late:7'];
    const cluster = world.handle({ nodes });
    await world.run(cluster.whenUp(1));
    const call = cluster.call('who', undefined, { node: 'late' });
    await world.clock.pass(1_000);
    await world.node('late', jobsOf('late'), { listen: 'ws://late:7' });
    expect(await world.run(call)).toBe('late');
    await world.run(cluster.close());
  });

  it('for a call to a draining node', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const running = world.run(cluster.call('slow', 2_000, { node: 'w1' }));
    await world.clock.pass(100);
    void world.nodes.get('w1')?.agent.drain(30_000);
    await world.clock.pass(100);
    const began = world.clock.now();
    const error = await world.run(thrown(cluster.call('who', undefined, { node: 'w1' })));
    // The node has announced how long it will drain.
    expect(error).toMatchObject({ code: 'maintenance', retryable: true, retryAfter: expect.any(Number) });
    expect(error.retryAfter).toBeGreaterThan(29_000);
    expect(world.clock.now() - began).toBeLessThan(100);
    await running;
  });

  it('for a call to a node that stops', async () => {
    const { world, cluster } = await up(['w1']);
    world.everyNode[0]?.agent.drain(30_000).catch(() => undefined);
    const asked = thrown(cluster.request('w1', 'stats'));
    void world.nodes.get('w1')?.crash();
    const began = world.clock.now();
    const error = await world.run(asked);
    expect(error.code).toBe('down');
    expect(world.clock.now() - began).toBeLessThan(700);
  });
});

describe('The state of the nodes', () => {
  it('is only `closed` after the handle was closed', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const told: string[] = [];
    cluster.on('node', ({ id, state }) => told.push(`${id} ${state}`));
    cluster.on('trouble', ({ id, trouble }) => told.push(`${id} ${trouble?.message}`));
    await world.run(cluster.close());
    expect(told).toEqual(['w1 closed', 'w2 closed']);
  });

  it('includes each problem once', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const told: string[] = [];
    cluster.on('trouble', ({ id, trouble }) => told.push(`${id} ${trouble?.code}`));
    await world.nodes.get('w1')?.crash();
    await world.clock.pass(30_000);
    expect(told).toEqual(['w1 down', 'w1 unreachable']);
  });
});

describe('minNodes', () => {
  it.each([3, -1, 0.5, Number.NaN, '1'])('rejects minNodes %s for two nodes', async (count) => {
    const { world, cluster } = await up(['w1', 'w2']);
    const began = world.clock.now();
    const error = await world.run(thrown(cluster.whenUp(count as number)));
    expect(error.code).toBe('bad_options');
    expect(error.message).toMatch(/minNodes must be between 0 and 2 .* got/);
    expect(world.clock.now()).toBe(began);
  });

  it('accepts no node, or all nodes', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const began = world.clock.now();
    for (const count of [0, 1, 2]) await world.run(cluster.whenUp(count));
    expect(world.clock.now()).toBe(began);
  });
});
