import { MemoryConnector } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { BatchClient, BatchMeta, memoryCatalog, type BlockStore, type CatalogHandle } from './index.ts';
import { SeenRows } from './seen-rows.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

const newStorage = (): BlockStore => connectorBlocks(new MemoryConnector());
const open = (catalog = memoryCatalog(), storage = newStorage()) => BatchClient.open({ catalog, storage });
const rowsOf = async (batches: BatchClient) => (await batches.status()).partitions['main']?.rows;

describe('The handshake', () => {
  it('refuses another storage of the same kind, also before the first put, and at the same moment', async () => {
    const catalog = memoryCatalog();
    const opened = await Promise.allSettled([open(catalog), open(catalog), open(catalog)]);
    expect(opened.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected', 'rejected']);
    await expect(open(catalog)).rejects.toThrow('this is not the storage that the other clients');
  });

  it('knows a storage without its mark by its cells, and takes one that has lost all only when it is told', async () => {
    const [catalog, storage] = [memoryCatalog(), newStorage()];
    const marks: { name: string }[] = [];
    const putMany: BlockStore['putMany'] = (items) => (
      marks.length === 0 && marks.push(...items),
      storage.putMany(items)
    );
    await (await open(catalog, { ...storage, putMany })).put({ n: [1] });
    await storage.deleteMany(marks);
    await expect(open(catalog)).rejects.toThrow('replacesLostStorage');
    await open(catalog, storage);
    const empty = newStorage();
    await BatchClient.open({ catalog, storage: empty, replacesLostStorage: true });
    await open(catalog, empty);
  });

  it('happens before the first put if the storage was away at first', async () => {
    const [catalog, other] = [memoryCatalog(), newStorage()];
    await open(catalog);
    let isAway = true;
    const getMany: BlockStore['getMany'] = (names) =>
      isAway ? Promise.reject(new Error('away')) : other.getMany(names);
    const late = await open(catalog, { ...other, getMany });
    isAway = false;
    await expect(late.put({ n: [1] })).rejects.toThrow('this is not the storage');
  });
});

describe('The type of a column', () => {
  it('takes nulls after numbers, and gives a typed array wherever the rows that are read have none', async () => {
    const batches = await open();
    await batches.put({ n: Int32Array.of(1, 2) });
    await batches.put({ n: [null, 4] });
    const all = await batches.list();
    expect(await batches.get(all)).toEqual({ n: [1, 2, null, 4] });
    expect(await batches.get(BatchMeta.slice(all, 3))).toEqual({ n: Int32Array.of(4) });
    await expect(batches.put({ n: [null, 1.5] })).rejects.toThrow('"n" has the type Int32Array, which cannot hold 1.5');
  });

  it('can be declared, so that a first put with nothing but nulls does not decide it', async () => {
    const batches = await open();
    await batches.open({ schema: { id: 'BigInt64Array', label: 'string', vector: 'Float32Array[]' } });
    await batches.put({ id: [null], label: [null], vector: [null] });
    const meta = await batches.put({ id: [7n], label: ['cat'], vector: [Float32Array.of(1)] });
    expect(await batches.get(meta)).toEqual({ id: BigInt64Array.of(7n), label: ['cat'], vector: [Float32Array.of(1)] });
    await expect(batches.put({ label: [5] })).rejects.toMatchObject({ code: 'schema' });
    await expect(batches.open({ schema: { label: 'value' } })).rejects.toMatchObject({ code: 'schema' });
  });
});

describe('An endless pipeline', () => {
  it('keeps the newest tokens of rows that tasks have removed, and all of rows that are there', async () => {
    const batches = await open();
    await batches.open({ removeAfter: ['eat'], tokens: 5 });
    await batches.put({ other: [0] }, { token: 'stays' });
    for (let n = 0; n < 30; n += 1) {
      await batches.put({ n: [n] }, { token: `${n}` });
      await (await batches.claim(['n'], 1, { task: 'eat' }))?.ack();
    }
    for (const token of ['stays', '25', '29']) await batches.put({ n: [0] }, { token });
    expect(await rowsOf(batches)).toBe(1);
    await batches.put({ n: [0] }, { token: '24' });
    expect(await rowsOf(batches)).toBe(2);
  });

  it('stores a column again under its token after that column was cleared', async () => {
    const batches = await open();
    const rows = await batches.put({ n: [1] });
    await batches.put({ m: ['old'] }, { rows, token: 'm' });
    await batches.clear(rows, ['m']);
    expect(await batches.get(await batches.put({ m: ['new'] }, { rows, token: 'm' }))).toEqual({ m: ['new'] });
  });

  it('remembers for a replay only claims that still have rows', async () => {
    const meta = (row: number) => ({ partition: 'main', rows: [row, 1], columns: [] });
    const seen = new SeenRows(async (some) => ({
      ...some,
      rows: BatchMeta.runs(BatchMeta.rows(some).filter((row) => row % 1_000 === 0)),
    }));
    for (let row = 0; row < 10_000; row += 1) await seen.add(meta(row), 1);
    const rows = [...seen.parts(1)].flatMap((part) => BatchMeta.rows(part));
    expect(rows.length).toBeLessThan(200);
    expect(rows.filter((row) => row % 1_000 === 0)).toEqual(Array.from({ length: 10 }, (_, n) => 1_000 * n));
  });

  it('leaves nothing of a removed partition, and takes no new row for one of its old ones', async () => {
    const connector = new MemoryConnector();
    const batches = await open(memoryCatalog(), connectorBlocks(connector));
    const old = await batches.put({ n: ['old'] }, { token: 'once' });
    const claim = await batches.claim(['n'], 1, { task: 'read' });
    await batches.finish();
    await batches.removePartition('main');
    expect([(await batches.status()).partitions, connector.count]).toEqual([{}, 1]); // The mark.
    expect(await batches.get(await batches.put({ n: [1] }, { token: 'once' }))).toEqual({ n: [1] });
    await expect(batches.get(old)).rejects.toMatchObject({ code: 'gone' });
    await expect(claim?.put({ m: [1] })).rejects.toMatchObject({ code: 'gone' });
    await expect(claim?.ack()).rejects.toMatchObject({ code: 'expired' });
  });

  it('has a status that is larger than a message, for several readers at once', async () => {
    const catalog = memoryCatalog();
    let largest = 0;
    const call: CatalogHandle['call'] = async (...args) => {
      const answers = (await catalog.call(...args)) as { piece?: Uint8Array }[];
      for (const answer of answers) largest = Math.max(largest, answer?.piece?.length ?? 0);
      return answers;
    };
    const batches = await open({ call });
    await batches.open({ attempts: 1 });
    await batches.put({ n: new Int8Array(10_000) });
    await (await batches.claim(['n'], 10_000, { task: 'fail' }))?.nack('x'.repeat(5_000));
    const lists = await Promise.all([batches.setAside('fail'), batches.setAside('fail')]);
    expect([...lists.map(({ length }) => length), lists[0][0]?.reason?.length, largest]).toEqual([
      10_000,
      10_000,
      1_000,
      2 ** 22,
    ]);
  });
});

it('A loop over a stream that throws at one row sets that row aside, and no other', async () => {
  const batches = await open();
  await batches.put({ json: ['1', '2', '{broken', '4', '5', '6', '7'] });
  await batches.finish();
  const parse = async () => {
    for await (const { columns } of batches.stream(['json'], { task: 'parse', backoff: 0, size: 2, claimed: 4 }))
      for (const text of columns['json'] as string[]) JSON.parse(text);
  };
  for (let n = 0; n < 5; n += 1) await expect(parse()).rejects.toThrow(SyntaxError);
  await parse();
  expect((await batches.status()).partitions['main']?.tasks['parse']).toMatchObject({
    done: 6,
    setAside: [{ row: 2 }],
  });
});

describe('Checkpoints', () => {
  it('are listed and removed by any catalog, also those that were taken at the same time', async () => {
    const connector = new MemoryConnector();
    const saved = connectorBlocks(connector);
    const [batches, other] = [await open(), await open()];
    await batches.put({ n: [1] });
    await Promise.all(['a', 'b', 'a'].map((name) => batches.checkpoint(saved, name)));
    await batches.checkpoint(saved, 'c');
    expect((await other.checkpoints(saved)).map(({ name }) => name).sort()).toEqual(['a', 'b', 'c']);
    expect([await other.removeCheckpoint(saved, 'b'), await other.removeCheckpoint(saved, 'b')]).toEqual([true, false]);
    expect((await other.checkpoints(saved)).map(({ name }) => name).sort()).toEqual(['a', 'c']);
    await other.restore(saved, 'a');
  });

  it('are not restored into a catalog whose partitions were removed, which may still delete their blocks', async () => {
    const [batches, saved] = [await open(), newStorage()];
    await batches.put({ n: [1] });
    await batches.checkpoint(saved, 'a');
    await batches.removePartition('main');
    await expect(batches.restore(saved, 'a')).rejects.toThrow('use a new name for the catalog');
  });
});
