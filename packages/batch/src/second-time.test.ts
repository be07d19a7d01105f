import * as arrow from 'apache-arrow';
import { expect, it } from 'vitest';
import { balanced, BatchClient, fromArrow, groupsOf, memoryCatalog, toArrow } from './index.ts';

const open = () => BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });

it('Steps are drawn anew after a reset and after a clear, so that each epoch has each row once', async () => {
  const batches = await open();
  const epoch = async () => {
    const seen: unknown[] = [];
    for (const step of [0, 1]) {
      const claim = await batches.claim(['n'], 2, { task: 'train', step });
      seen.push(...((await claim?.get())?.['n'] ?? []));
      await claim?.ack();
    }
    return [seen.join(), (await batches.status()).partitions['main']?.tasks['train']?.ready];
  };
  await batches.put({ n: [0, 1, 2, 3] });
  await epoch();
  await batches.reset('train');
  expect(await epoch()).toEqual(['0,1,2,3', 0]);
  await batches.clear();
  await batches.put({ n: [4, 5, 6, 7] });
  expect(await epoch()).toEqual(['4,5,6,7', 0]);
});

it('A task that is claimed with other columns than before is refused, also while it has no rows', async () => {
  const batches = await open();
  await batches.put({ text: ['one'] });
  await expect(batches.claim(['txet'], 1, { task: 'read', timeout: 1 })).rejects.toMatchObject({ code: 'timeout' });
  await expect(batches.claim(['text'], 1, { task: 'read', timeout: 1 })).rejects.toThrow('claims txet');
});

it('A repeated put stores the cells again that were cleared from its rows, and leaves the others', async () => {
  const batches = await open();
  const put = () => batches.put({ text: ['a', 'b'], n: [1, 2] }, { token: 'once' });
  const meta = await put();
  await batches.put({ n: [10, 20] }, { rows: meta });
  await batches.clear(meta, ['text']);
  expect(await batches.get(await put())).toEqual({ text: ['a', 'b'], n: [10, 20] });
});

it('Groups are rows with equal dates or bytes, and what a sampler can never deliver is refused', async () => {
  const batches = await open();
  await batches.put({ day: [1, 2, 1].map((ms) => new Date(ms)), id: [1, 2, 1].map((n) => Buffer.of(n)), n: [1, 1, 1] });
  await batches.finish();
  for (const by of ['day', 'id'])
    expect([...((await batches.claim([by], 2, { task: by, sampler: groupsOf(by, 2) })) ?? [])]).toEqual([0, 2]);
  const sampler = balanced({ by: 'n', group: 'n' });
  await expect(batches.claim(['n'], 2, { task: 'n', sampler })).rejects.toThrow('more than 2 rows');
  await expect(batches.claim(['n'], 3, { task: 'n', sampler, ranks: 2 })).rejects.toThrow('2 ranks need a step');
});

it('Arrow keeps a byte order mark, a null in a later list, and dictionaries of bytes', async () => {
  const batches = await open();
  const back = async (cells: arrow.Vector, name: string) =>
    (await batches.get(await batches.put(fromArrow(new arrow.Table({ [name]: cells })))))[name] ?? [];
  expect(await back(arrow.vectorFromArray(['\ufeffid'], new arrow.Utf8()), 'text')).toEqual(['\ufeffid']);
  const lists = new arrow.List(new arrow.Field('item', new arrow.Float64(), true));
  await back(arrow.vectorFromArray([[1]], lists), 'list');
  expect(await back(arrow.vectorFromArray([[1, null]], lists), 'list')).toEqual([[1, null]]);
  const type = new arrow.Dictionary(new arrow.Binary(), new arrow.Int8());
  const dictionary = arrow.vectorFromArray([Uint8Array.of(7)], new arrow.Binary());
  const bytes = await back(
    arrow.makeVector(arrow.makeData({ type, length: 300, data: new Int8Array(300), dictionary })),
    'bytes',
  );
  expect(String(((await toArrow({ bytes })) as arrow.Table).schema.fields[0]?.type)).toBe(String(type));
});
