import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { RowStream } from './row-stream.ts';

const timeout = 700;
const partial = { over: 'nodes', partial: true, timeout } as const;

function codes({ missing }: Pick<RowStream<unknown>, 'missing'>): unknown[] {
  return missing.map(({ error }) => error.code);
}

describe('A request with `partial` that times out', () => {
  it.each([{}, { merge: {} }])('delivers all rows that arrived, and lists the missing parts (%j)', async (options) => {
    const { world, cluster } = await up(['w1', 'w2']);
    const began = world.clock.now();
    const stream = cluster.scatter<number>('endless', undefined, { ...partial, ...options });
    const rows: number[] = [];
    const read = async (): Promise<void> => {
      for await (const row of stream) if (rows.push(row) === 1) await world.clock.pass(timeout);
    };
    await world.run(read());
    expect(rows.toSorted((a, b) => a - b)).toEqual([1, 1, 2, 2, 3, 3]);
    expect(codes(stream)).toEqual(['deadline', 'deadline']);
    expect(world.clock.now() - began).toBeLessThan(timeout + 100);
    await world.clock.pass(300);
    expect(world.jobs).toEqual([]);
  });

  it('delivers the answers of responsive nodes, whatever the others do', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const outcomes = await world.run(cluster.all('slow', 100, partial));
    expect(outcomes.map(({ value }) => value)).toEqual(['w1', 'w2']);
    world.silence('coordinator');
    const began = world.clock.now();
    const late = await world.run(cluster.all('slow', 100, partial));
    expect(late.map(({ error }) => error?.code)).toEqual(['deadline', 'deadline']);
    expect(world.clock.now() - began).toBeLessThan(timeout + 100);
  });

  it('counts the replies in broadcast, quorum and reduce', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: [{ id: 's', nodes: ['w1', 'w2'] }] });
    const { replied, missing } = await world.run(cluster.broadcast('hang', undefined, { partial: true, timeout }));
    expect([replied, codes({ missing })]).toEqual([0, ['deadline', 'deadline']]);
    const reduce = (sum: number, row: number): number => sum + row;
    const folded = await world.run(cluster.reduce('endless', undefined, { ...partial, initial: 0, reduce }));
    expect([folded.value, codes(folded)]).toEqual([12, ['deadline', 'deadline']]);
    const quorum = cluster.quorum('hang', undefined, { shard: 's', partial: true, timeout });
    expect(await world.failure(quorum)).toBe('incomplete');
  });

  it('casts no further attempt if it was waiting for one', async () => {
    const { world, cluster } = await up(['w1'], { admission: { running: 1, waiting: 1 } });
    const first = cluster.call('slow', 1_000);
    const stream = cluster.scatter('count', undefined, partial);
    expect(await world.run(stream.toArray())).toEqual([]);
    expect(codes(stream)).toEqual(['deadline']);
    await world.run(first);
    await world.clock.pass(1_000);
    expect(world.started).toHaveLength(1);
  });

  it('does not resume lost attempts, although their rows are read later', async () => {
    const steps = [{ do: 'rows', rows: [1, 2] }, { do: 'wait', ms: 50 }, { do: 'die' }] as const;
    const scripts = (id: string) => ({ ...jobsOf(id), lost: { stream: true, resumable: true, steps } });
    const { world, cluster } = await up(['w1'], { scripts });
    const stream = cluster.scatter('lost', undefined, partial);
    await world.clock.pass(timeout + 1);
    expect(await world.run(stream.toArray())).toEqual([1, 2]);
    expect(codes(stream)).toEqual(['deadline']);
    expect(world.started).toHaveLength(1);
  });

  it('frees its admission slot even if nobody reads the result', async () => {
    const { world, cluster } = await up(['w1'], { admission: { running: 1, waiting: 1 } });
    cluster.scatter('hang', undefined, partial);
    await world.clock.pass(timeout + 1);
    expect(await world.run(cluster.call('answer'), 1_000)).toBe(42);
  });

  it('counts the streams that it cancelled', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const stream = cluster.scatter('endless', undefined, partial);
    await world.run(stream.toArray());
    expect(stream.stats).toMatchObject({ delivered: 6, cancelled: 2 });
  });
});

it.each(['scatter', 'all', 'broadcast'] as const)('%s without `partial` fails when it times out', async (verb) => {
  const { world, cluster } = await up(['w1', 'w2']);
  const options = { timeout, ...(verb !== 'broadcast' && { over: 'nodes' as const }) };
  const asked =
    verb === 'scatter'
      ? cluster.scatter('endless', undefined, options).toArray()
      : cluster[verb]('hang', undefined, options);
  expect(await world.failure(asked)).toBe('deadline');
});

describe('A timeout that a node reports before the coordinator notices it', () => {
  const late = async (): Promise<Awaited<ReturnType<typeof up>>> => {
    const bench = await up(['w1', 'w2'], { shards: [{ id: 's', nodes: ['w1', 'w2'] }] });
    const { clock } = bench.world.process;
    const after = clock.after.bind(clock);
    // The coordinator is busy, so its timers are late.
    Object.assign(clock, { after: (ms: number, fire: () => void) => after(ms + 20, fire) });
    return bench;
  };
  const initial = { initial: 0, reduce: (sum: number): number => sum };

  it('fails every kind of request with `deadline`', async () => {
    const { world, cluster } = await late();
    const nodes = { over: 'nodes', timeout } as const;
    const ended = {
      call: cluster.call('hang', undefined, { timeout }),
      hedged: cluster.hedged('hang', undefined, { timeout, shard: 's' }),
      stream: cluster.stream('endless', undefined, { timeout }).toArray(),
      scatter: cluster.scatter('endless', undefined, nodes).toArray(),
      merge: cluster.merge('endless', undefined, nodes).toArray(),
      race: cluster.scatter('endless', undefined, { timeout, race: true }).toArray(),
      cover: cluster.cover('endless', undefined, { timeout }).toArray(),
      reduce: cluster.reduce('endless', undefined, { ...nodes, ...initial }),
      all: cluster.all('hang', undefined, nodes),
      broadcast: cluster.broadcast('hang', undefined, { timeout }),
      quorum: cluster.quorum('hang', undefined, { timeout, shard: 's' }),
    };
    const codesOf = Object.entries(ended).map(async ([name, request]) => [name, await world.failure(request)]);
    expect(Object.fromEntries(await Promise.all(codesOf))).toEqual(
      Object.fromEntries(Object.keys(ended).map((name) => [name, 'deadline'])),
    );
  });

  it('returns the rows so far with `partial`, and reports the same error for all missing parts', async () => {
    const { world, cluster } = await late();
    const stream = cluster.scatter('endless', undefined, partial);
    expect((await world.run(stream.toArray())).length).toBe(6);
    expect(codes(stream)).toEqual(['deadline', 'deadline']);
    const outcomes = await world.run(cluster.all('hang', undefined, partial));
    expect(outcomes.map(({ error }) => error?.code)).toEqual(['deadline', 'deadline']);
  });
});
