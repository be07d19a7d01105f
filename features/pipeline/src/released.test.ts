import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { storageOn } from '../test/map-storage.ts';
import { Catalog, type LoggedCall } from './catalog/catalog.ts';
import { CatalogServer } from './catalog/catalog-server.ts';
import { restoreInto, type StoredCatalog } from './catalog/snapshot.ts';
import { values } from './columns/column.ts';
import { BatchClient, memoryCatalog, type BatchMeta, type BlockStore, type CatalogHandle } from './index.ts';

/** What the build b9d60ac has written for one program: a catalog's log, its snapshot, its cells and the checkpoint `monday`. */
const stored = JSON.parse(readFileSync(new URL('released-b9d60ac.json', import.meta.url), 'utf8')) as {
  readonly log: string;
  readonly snapshot: string;
  readonly objects: Record<string, string>;
};
const bytesOf = (text: string) => Buffer.from(text, 'base64');

function storageWith(texts: Record<string, string>): BlockStore {
  return storageOn(new Map(Object.entries(texts).map(([name, text]) => [name, bytesOf(text)])));
}

async function openFrom(source: string): Promise<BatchClient> {
  const catalog = new Catalog();
  if (source === 'snapshot') restoreInto(catalog, values.unpack(bytesOf(stored.snapshot)) as StoredCatalog);
  if (source === 'log') for (const entry of values.unpack(bytesOf(stored.log)) as LoggedCall[]) catalog.apply(entry);
  const server = new CatalogServer({ catalog, now: () => 2_000 });
  const call: CatalogHandle['call'] = (_, ops) => Promise.resolve(server.ask(ops as [], catalog.apply.bind(catalog)));
  const storage = storageWith(source === 'checkpoint' ? {} : stored.objects);
  const batches = await BatchClient.open({ catalog: { call }, storage });
  if (source === 'checkpoint') await batches.restore(storageWith(stored.objects), 'monday');
  return batches;
}

it.each(['log', 'snapshot', 'checkpoint'])('A pipeline of b9d60ac goes on from its %s', async (source) => {
  await using batches = await openFrom(source);
  const numbers = [1, 2, 3, 4, 5, 6];
  const columns = {
    text: ['a', 'b', 'c', 'd', 'e', 'f'],
    score: Float64Array.from(numbers),
    vector: numbers.map((n) => Float32Array.of(n)),
    extra: [{ n: 1 }, null, 3, 4, 5, 6],
  };
  await batches.put(columns, { token: 'page 1' });
  expect(await batches.get(await batches.list())).toEqual(columns);

  expect(await batches.setAside('read')).toEqual([{ row: 1, attempts: 1, reason: 'bad' }]);
  expect(await (await batches.claim(['text'], 9, { task: 'read' }))?.get()).toEqual({ text: ['d', 'e', 'f'] });
  const share = await batches.claim(['text'], 2, { task: 'train', step: 0, ranks: 2, rank: 1 });
  expect(await share?.get()).toEqual({ text: ['c', 'd'] });
  await share?.ack();

  const keys = batches.keys('pages');
  expect([await keys.get('plain'), (await keys.list()).get('home')]).toEqual([{ text: 'No tags' }, { language: 'en' }]);
  await batches.put({ text: ['once'] }, { partition: 'pages', token: 'key:7' });
  expect((await batches.status()).partitions).toMatchObject({
    main: { tasks: { train: { done: 2 } } },
    pages: { rows: 3 },
  });
});

it.each(['log', 'snapshot', 'checkpoint'])(
  'A meta of b9d60ac without columns names its rows after its %s',
  async (source) => {
    await using batches = await openFrom(source);
    await batches.clear({ partition: 'main', rows: [3, 2], columns: [] } as BatchMeta);
    expect(await batches.get(await batches.list(['text']))).toEqual({ text: ['a', 'b', 'c', 'f'] });
  },
);

it('A new catalog takes such a meta once a client of b9d60ac has opened it, also after a restore', async () => {
  const [catalog, storage] = [memoryCatalog(), storageWith({})];
  const meta: BatchMeta = { partition: 'main', rows: [1, 2], columns: [] };
  await using batches = await BatchClient.open({ catalog, storage });
  await batches.put({ n: [0, 1, 2, 3] });
  const clearCopy = async () => {
    await batches.checkpoint(storage, 'last');
    await using copy = await BatchClient.open({ catalog: memoryCatalog(), storage });
    await copy.restore(storage, 'last');
    await copy.clear(meta);
    return await copy.get(await copy.list());
  };
  await expect(clearCopy()).rejects.toMatchObject({ code: 'bad_request' });
  await catalog.call('ask', [{ op: 'join', born: 'old', storage: 'a storage of its own' }]);
  expect(await clearCopy()).toEqual({ n: [0, 3] });
});
