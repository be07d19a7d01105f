import { ClusterError } from '@muster/rexi';
import { MemoryConnector, StoreError } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { BatchClient, BatchMeta, memoryCatalog, type BlockStore, type Claim } from './index.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

async function lab(change: (blocks: BlockStore) => BlockStore = (blocks) => blocks) {
  const connector = new MemoryConnector();
  const catalog = memoryCatalog();
  const storage = change(connectorBlocks(connector));
  const open = (blockBytes?: number) => BatchClient.open({ catalog, storage, ...(blockBytes && { blockBytes }) });
  const batches = await open();
  const marks = connector.count;
  return { blocks: () => connector.count - marks, catalog, storage, open, batches };
}

describe('BatchClient', () => {
  it('returns every kind of column as it was put, whatever rows are read', async () => {
    const { open } = await lab();
    const batches = await open(70_000);
    const count = 300;
    const ids = Array.from({ length: count }, (_, n) => n);
    const columns = {
      text: ids.map((n) => `${'ä'.repeat(n % 90)}${n}`),
      odd: ids.map((n) => (n % 3 ? 'plain' : '\ud800 half')),
      score: Float64Array.from(ids, (n) => n / 7),
      vector: ids.map((n) => Float32Array.of(n, n + 1, n + 2)),
      ragged: ids.map((n) => Int16Array.from({ length: n % 50 }, (_, at) => at + n)),
      bytes: ids.map((n) => Buffer.from(`${n}`)),
      value: ids.map((n) => (n % 2 ? { n, list: [n] } : null)),
    };
    const meta = await batches.put(columns);
    expect(BatchMeta.count(meta)).toBe(count);
    expect(await batches.get(meta)).toEqual(columns);
    const order = ids.map((n) => (n * 7) % count);
    const some = BatchMeta.slice(BatchMeta.reorder(meta, order), 50, 200);
    const found = await batches.get(BatchMeta.select(some, ['ragged', 'text', 'odd', 'score']));
    const wanted = order.slice(50, 200);
    expect(found).toEqual({
      ragged: wanted.map((n) => columns.ragged[n]),
      text: wanted.map((n) => columns.text[n]),
      odd: wanted.map((n) => columns.odd[n]),
      score: Float64Array.from(wanted, (n) => n / 7),
    });
  });

  it('reads blocks wherever a store has them in its memory', async () => {
    const { batches } = await lab((blocks) => ({
      ...blocks,
      async getMany(names, options) {
        const replies = await blocks.getMany(names, options);
        const moved = (bytes: Uint8Array) => Buffer.concat([Buffer.alloc(1), bytes]).subarray(1);
        return replies.map((reply) => (reply.ok && reply.value ? { ok: true, value: moved(reply.value) } : reply));
      },
    }));
    const columns = { text: ['a', 'b'], n: Float64Array.of(1, 2), ragged: [Int16Array.of(1), Int16Array.of(2, 3)] };
    expect(await batches.get(await batches.put(columns))).toEqual(columns);
  });

  it('gives each task each row once, as soon as all its columns are there', async () => {
    const { batches } = await lab();
    const waiting = batches.claim(['text', 'length'], 10, { task: 'export', timeout: 5_000 });
    await batches.put({ text: ['one', 'three'] });
    const claim = (await batches.claim(['text'], 10, { task: 'measure' })) as Claim;
    const { text } = (await claim.get()) as { text: string[] };
    await claim.put({ length: Float64Array.from(text, ({ length }) => length) });
    await claim.ack();
    expect(await (await waiting)?.get()).toEqual({ text: ['one', 'three'], length: Float64Array.of(3, 5) });
    await expect(batches.claim(['text'], 10, { task: 'measure', timeout: 20 })).rejects.toMatchObject({
      code: 'timeout',
    });
    await batches.finish();
    expect(await batches.claim(['text'], 10, { task: 'measure' })).toBeUndefined();
  });

  it('waits for the last of the columns and for enough rows, and shows or repeats rows on request', async () => {
    const { batches } = await lab();
    const meta = await batches.put({ a: [1, 2, 3], b: [4, 5, 6] });
    const claim = (timeout: number, least?: number) =>
      batches.claim(['a', 'b', 'c'], 8, { task: 't', timeout, ...(least && { least }) });
    await expect(claim(20)).rejects.toMatchObject({ code: 'timeout' });
    const waiting = claim(5_000);
    await batches.put({ c: [7, 8, 9] }, { rows: meta });
    await (await waiting)?.ack();
    await expect(claim(20)).rejects.toMatchObject({ code: 'timeout' });
    await batches.reset('t', { rows: [1, 2] });
    expect(BatchMeta.rows(await batches.peek('t', 8))).toEqual([1, 2]);
    await expect(claim(20, 3)).rejects.toMatchObject({ code: 'timeout' });
    expect(BatchMeta.rows((await claim(20, 2))?.meta as BatchMeta)).toEqual([1, 2]);
  });

  it('repeats a call whose answer was lost, without a second effect', async () => {
    const { batches, catalog, storage } = await lab();
    const lost = new Set<unknown>();
    const unsteady = await BatchClient.open({
      storage,
      catalog: {
        async call(handler, args, options) {
          const answer = await catalog.call(handler, args, options);
          const { op } = (args as readonly { op: string }[])[0] ?? { op: handler };
          if (lost.size === lost.add(op).size) return answer;
          throw new ClusterError('executor_lost', 'The catalog was killed.');
        },
      },
    });
    const meta = await unsteady.put({ n: [1, 2] }, { token: 'once' });
    expect(lost).toContain('publish');
    await (await unsteady.claim(['n'], 2, { task: 't' }))?.ack();
    expect([...lost]).toEqual(expect.arrayContaining(['claim', 'ack']));
    expect(await batches.get(meta)).toEqual({ n: [1, 2] });
    expect((await batches.status()).partitions['main']).toMatchObject({ rows: 2, tasks: { t: { done: 2 } } });
  });

  it('shows nothing of a put that failed, and leaves nothing of it behind', async () => {
    const { batches, blocks, open } = await lab((blocks) => ({
      ...blocks,
      async putMany(items, options) {
        const replies = await blocks.putMany(items.slice(1), options);
        return [{ ok: false, error: new StoreError('full', { detail: 'unit 3 is full' }) }, ...replies];
      },
    }));
    const small = await open(1_000);
    const text = Array.from({ length: 1_000 }, () => 'x'.repeat(100));
    await expect(small.put({ text })).rejects.toMatchObject({
      code: 'storage',
      message: expect.stringContaining('unit 3 is full') as string,
    });
    expect(BatchMeta.count(await batches.list())).toBe(0);
    expect(blocks()).toBe(0);
    expect(await batches.status()).toMatchObject({ puts: 0, garbage: 0 });
  });

  it('makes the rows of a token once, however often and by how many it is put', async () => {
    const { batches, blocks } = await lab();
    const put = () => batches.put({ text: ['a', 'b'] }, { token: 'page 1' });
    const metas = await Promise.all([put(), put(), put()]);
    metas.push(await put());
    expect(new Set(metas.map(({ rows }) => rows.join())).size).toBe(1);
    expect(BatchMeta.count(await batches.list())).toBe(2);
    expect(blocks()).toBe(1);
    for (const meta of metas) expect(await batches.get(meta)).toEqual({ text: ['a', 'b'] });
  });

  it('lets producers wait while a partition is full, and removes rows after their last task', async () => {
    const { batches, blocks } = await lab();
    await batches.open({ rows: 10, removeAfter: ['count'] });
    const produce = async () => {
      for (let n = 0; n < 100; n += 1) await batches.put({ n: Float64Array.of(n) });
      await batches.finish();
    };
    const producing = produce();
    const seen: number[] = [];
    let most = 0;
    for (;;) {
      most = Math.max(most, blocks());
      const claim = await batches.claim(['n'], 3, { task: 'count' });
      if (claim === undefined) break;
      seen.push(...((await claim.get())['n'] as Float64Array));
      await claim.ack();
    }
    await producing;
    expect(seen).toEqual(Array.from({ length: 100 }, (_, n) => n));
    expect(most).toBeLessThanOrEqual(10);
    expect(blocks()).toBe(0);
  });

  it('lets producers reserve room before they make rows', async () => {
    const { batches } = await lab();
    await batches.open({ rows: 3 });
    const room = await batches.reserve(2);
    const leaving = new AbortController();
    const waiting = batches.reserve(2, { signal: leaving.signal });
    await expect(batches.put({ n: [1, 2] }, { timeout: 20 })).rejects.toMatchObject({ code: 'timeout' });
    leaving.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'cancelled' });
    await batches.put({ n: [1] }, { room });
    await room.release();
    await batches.put({ n: [2, 3] }, { timeout: 5_000 });
    expect((await batches.status()).partitions['main']).toMatchObject({ rows: 3, writing: 0 });
  });

  it('streams rows in small parts, acknowledges them behind the loop, and gives back what a loop has left', async () => {
    const { batches } = await lab();
    await batches.put({ n: Float64Array.from({ length: 10 }, (_, n) => n) });
    const open = () => batches.stream(['n'], { task: 'read', backoff: 0, size: 2, claimed: 4, prefetch: 2 });
    for await (const { columns } of open()) if ((columns['n'] as Float64Array)[0] === 4) break;
    const { ready, claimed, done } = (await batches.status()).partitions['main']?.tasks['read'] ?? {};
    expect([ready, claimed, done]).toEqual([6, 0, 4]);
    await batches.finish();
    const stream = open();
    const rest: unknown[] = [];
    for await (const { columns } of stream) rest.push(columns['n']);
    expect(rest).toEqual([Float64Array.of(4, 5), Float64Array.of(6, 7), Float64Array.of(8, 9)]);
    const again: unknown[] = [];
    for await (const { columns } of stream.replay()) again.push(columns['n']);
    expect(again).toEqual(rest);
  });

  it('refuses options that it does not know, and calls after its end', async () => {
    const { batches, catalog } = await lab();
    await expect(batches.put({ n: [1] }, { tokn: 'a' } as object)).rejects.toThrow('did you mean "token"');
    await expect(batches.open({ row: 5 } as object)).rejects.toThrow('did you mean "rows"');
    await expect(batches.claim(['n'], 1, undefined as never)).rejects.toThrow('task must be a non-empty string');
    expect(() => batches.stream(['n'], { task: 't', size: 0 })).toThrow('size must be a positive integer; got 0');
    await expect(BatchClient.open({ catalog } as never)).rejects.toThrow('storage must be an object with a kind');
    await batches.close();
    await expect(batches.put({ n: [1] })).rejects.toMatchObject({ code: 'closed' });
  });

  it('refuses a column of another type, and a storage that others do not use', async () => {
    const { batches, catalog } = await lab();
    await batches.put({ score: Float64Array.of(1) });
    await expect(batches.put({ score: ['one'] })).rejects.toMatchObject({ code: 'schema' });
    await expect(BatchClient.open({ catalog, storage: { kind: 'memory' } })).rejects.toThrow(
      /are in a storage of its own/,
    );
    await expect(batches.put({ a: [1], b: [] })).rejects.toThrow('"a" has 1 cells, "b" has 0');
  });
});
