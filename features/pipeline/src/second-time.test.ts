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

it('Arrow keeps a byte order mark in a view, and the order of categories in lists and structs', async () => {
  const batches = await open();
  const texts = ['\ufeffid', null, `\ufeff${'long '.repeat(9)}`];
  const type = new arrow.Dictionary(new arrow.Utf8(), new arrow.Int8(), null, true);
  const dictionary = arrow.vectorFromArray(['low', 'middle', 'high'], new arrow.Utf8());
  const child = arrow.makeData({ type, length: 3, data: Int8Array.of(2, 0, 2), dictionary });
  const field = new arrow.Field('level', type);
  const valueOffsets = Int32Array.of(0, 1, 1, 3);
  const table = new arrow.Table({
    text: arrow.vectorFromArray(texts, new arrow.Utf8View()),
    record: arrow.makeVector(arrow.makeData({ type: new arrow.Struct([field]), length: 3, children: [child] })),
    list: arrow.makeVector(arrow.makeData({ type: new arrow.List(field), length: 3, valueOffsets, child })),
  });
  const cells = await batches.get(await batches.put(fromArrow(table)));
  expect([cells['text'], cells['list']]).toEqual([texts, [['high'], [], ['low', 'high']]]);
  expect(fromArrow(table.slice(2))['text']).toEqual(texts.slice(2));
  const back = (await toArrow(cells)) as arrow.Table;
  for (const name of ['record', 'list'])
    expect([...(back.getChild(name)?.data[0]?.children[0]?.dictionary ?? [])]).toEqual(['low', 'middle', 'high']);
});

it('A union is refused with the name of its column and its type', () => {
  const children: arrow.Vector[] = [arrow.vectorFromArray([1]), arrow.vectorFromArray(['a'], new arrow.Utf8())];
  const fields = children.map(({ type }, at) => new arrow.Field(`kind${at}`, type));
  const data = arrow.makeData({
    type: new arrow.SparseUnion([0, 1], fields),
    length: 1,
    typeIds: Int8Array.of(1),
    children: children.flatMap((child) => child.data),
  });
  expect(() => fromArrow(new arrow.Table({ either: arrow.makeVector(data) }))).toThrow(
    /"either" has the type \w*Union/,
  );
});
