import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { RowStream } from '../request/row-stream.ts';

const MiB = 2 ** 20;

describe('A coordinator that runs two requests and queues one', () => {
  const admission = { running: 2, waiting: 1 };

  it('refuses a fourth request with `overloaded` and `retryAfter`', async () => {
    const { world, cluster } = await up(['w1'], { admission });
    const three = [cluster.call('slow'), cluster.call('slow'), cluster.call('answer')];
    await world.clock.pass(100);
    expect(cluster.load).toMatchObject({ running: 2, waiting: 1 });
    await expect(world.run(cluster.call('answer'))).rejects.toMatchObject({
      code: 'overloaded',
      retryable: true,
      retryAfter: 100,
      message: expect.stringContaining('try again in 100 ms') as string,
    });
    expect(await world.run(Promise.all(three))).toEqual(['w1', 'w1', 42]);
    expect(cluster.load).toMatchObject({ running: 0, waiting: 0 });
  });

  it('starts nothing for a queued request, but counts its timeout from the call', async () => {
    const { world, cluster } = await up(['w1'], { admission });
    const two = [cluster.call('slow', 900), cluster.call('slow', 900)];
    const late = cluster.call('answer', undefined, { timeout: 500 });
    expect(await world.failure(late)).toBe('deadline');
    await world.run(Promise.all(two));
    expect(world.started).toHaveLength(2);
  });

  it('runs a higher priority first, and reuses the slots of cancelled requests', async () => {
    const { world, cluster } = await up(['w1'], { admission: { running: 1, waiting: 2 } });
    const order: string[] = [];
    const ask = (name: string, priority: number, signal?: AbortSignal): Promise<unknown> =>
      cluster.call('slow', 50, { priority, ...(signal && { signal }) }).then(
        () => order.push(name),
        ({ code }: { code: string }) => order.push(`${name} ${code}`),
      );
    const leaves = new AbortController();
    const asked = [ask('runs', 9), ask('leaves', 9, leaves.signal), ask('low', 1)];
    leaves.abort();
    asked.push(ask('high', 200));
    await world.run(Promise.all(asked));
    expect(order).toEqual(['leaves cancelled', 'runs', 'high', 'low']);
  });

  it('ends its queued requests when it is closed', async () => {
    const { world, cluster } = await up(['w1'], { admission });
    const ends = [1, 2, 3].map(() => cluster.call('hang').catch(({ code }: { code: string }) => code));
    await world.run(cluster.close());
    expect(await world.run(Promise.all(ends))).toEqual(['closed', 'closed', 'closed']);
  });
});

describe('A stream that started among many others', () => {
  it('has a small window first, and a full one when the others are gone', async () => {
    const rows = Array.from({ length: 100 }, () => 'x'.repeat(10_000));
    const { world, cluster } = await up(['w1'], {
      scripts: (id) => ({ ...jobsOf(id), long: { stream: true, steps: [{ do: 'rows', rows }] } }),
    });
    const crowd = Array.from({ length: 60 }, () => cluster.stream('endless'));
    await world.clock.pass(20);
    const before = cluster.load.granted;
    const long = cluster.stream('long');
    await world.run(long.next());
    const small = cluster.load.granted - before;
    expect(small).toBeLessThan(0.2 * MiB);
    for (const one of crowd) await one.return();
    for (let i = 1; i < 50; i += 1) await world.run(long.next());
    expect(cluster.load.granted).toBe(MiB);
    await long.return();
  });
});

it('releases unread rows at the end of their request, including those of complete parts', async () => {
  const few = { stream: true, steps: [{ do: 'rows', rows: [1, 2, 3], batch: 1 } as const] };
  const { world, cluster } = await up(['w1'], { scripts: () => ({ few }) });
  const stream = cluster.stream('few');
  await world.run(stream.next());
  await world.clock.pass(100);
  expect(cluster.load.held).toBeGreaterThan(0);
  await stream.return();
  expect(cluster.load.held).toBe(0);
});

describe('4,096 unread streams with rows of 10,000 bytes', () => {
  const row = 'x'.repeat(10_000);
  const fat = { stream: true, steps: [{ do: 'rows', rows: Array.from({ length: 3 }, () => row) } as const] };

  it('use less than 64 MiB and have one row each, as one request or as many', async () => {
    const world = new InProcess();
    await world.node('w1', { ...jobsOf('w1'), fat }, { lanes: { default: { concurrency: 5_000, queue: 5_000 } } });
    const over = Array.from({ length: 3_096 }, (_, id) => id);
    const cluster = await world.connect({ shards: over.map((id) => ({ id, nodes: ['w1'] })) });
    const many = Array.from({ length: 1_000 }, () => cluster.stream<string>('fat'));
    await world.clock.pass(20);
    const all = cluster.scatter<string>('fat', undefined, { over });
    await world.clock.pass(20);
    const { held, granted, streams: open } = cluster.load;
    expect(open).toBe(4_096);
    expect(held).toBeGreaterThan(4_096 * row.length);
    expect(held).toBeLessThan(60 * MiB);
    expect(granted).toBeLessThan(24 * MiB);
    for (const stream of many.slice(1)) await stream.return();
    expect(await world.run((many[0] as RowStream<string>).toArray())).toHaveLength(3);
    for (let i = 0; i < 500; i += 1) await world.run(all.next());
    await all.return();
    expect(cluster.load.peak).toBeLessThan(60 * MiB);
    expect(cluster.load).toMatchObject({ streams: 0, granted: 0, held: 0 });
    await world.run(cluster.close());
  });
});
