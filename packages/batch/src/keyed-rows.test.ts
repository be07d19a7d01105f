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
