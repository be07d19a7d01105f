import { MemoryConnector } from '@muster/store';
import { expect, it } from 'vitest';
import { BatchClient, memoryCatalog } from './index.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

it('Rows with keys have one row for each key, whoever writes, and leave nothing when they are deleted', async () => {
  const connector = new MemoryConnector();
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: connectorBlocks(connector) });
  const rows = batches.keys();
  await Promise.all([1, 2, 3].map((n) => rows.set('a', { x: n })));
  await rows.set('a', { x: 4 }, { kind: 'first' });
  await rows.set('b', { x: 5, y: 'text' });
  expect(await rows.get('a')).toEqual({ x: 4 });
  expect(await rows.get('b')).toEqual({ x: 5, y: 'text' });
  expect(await rows.get('b', ['y'])).toEqual({ y: 'text' });
  await expect(rows.get('a', ['y'])).rejects.toMatchObject({ code: 'gone' });
  expect(await rows.get('c')).toBeUndefined();
  expect(await rows.list()).toEqual(
    new Map([
      ['a', { kind: 'first' }],
      ['b', undefined],
    ]),
  );
  expect((await batches.status()).partitions['main']?.rows).toBe(2);
  await rows.delete('a');
  await rows.delete('b');
  await batches.sweep(); // Cells that were replaced.
  expect([await rows.get('a'), (await rows.list()).size, connector.count]).toEqual([undefined, 0, 1]); // The mark.
  await rows.set('a', { x: 6 });
  await batches.clear(); // Its key is still known.
  await rows.set('a', { x: 7 });
  expect(await rows.get('a')).toEqual({ x: 7 });
});

it.each(['the key', 'the token'])(
  'A key and a token that looks like it have their own rows, %s first',
  async (first) => {
    const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
    const keys = batches.keys();
    const calls = [() => keys.set('x', { n: 'key' }), () => batches.put({ n: ['token'] }, { token: 'key:x' })];
    if (first === 'the token') calls.reverse();
    for (const call of [...calls, ...calls]) await call();
    expect([await keys.get('x'), (await batches.status()).partitions['main']?.rows]).toEqual([{ n: 'key' }, 2]);
    await keys.delete('x');
    await batches.put({ n: ['token'] }, { token: 'key:x' });
    expect([(await keys.list()).size, await batches.get(await batches.list())]).toEqual([0, { n: ['token'] }]);
  },
);

it('A token that looks like a key stays known if an earlier build has stored it', async () => {
  const catalog = memoryCatalog();
  // Such a build does not say what is a key.
  const call: typeof catalog.call = (name, ops, options) =>
    catalog.call(
      name,
      (ops as object[]).map((op) => ({ ...op, isKey: undefined })),
      options,
    );
  const storage = connectorBlocks(new MemoryConnector());
  const [earlier, batches] = [
    await BatchClient.open({ catalog: { call }, storage }),
    await BatchClient.open({ catalog, storage }),
  ];
  for (const client of [earlier, batches]) await client.put({ n: [1] }, { token: 'key:x' });
  expect((await batches.status()).partitions['main']?.rows).toBe(1);
});
