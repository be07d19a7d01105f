import { MemoryConnector } from '@muster/store';
import { expect, it } from 'vitest';
import { storageOn } from '../../test/map-storage.ts';
import { BatchClient, BatchMeta, memoryCatalog, type BlockStore } from '../index.ts';
import { connectorBlocks } from './connector-blocks.ts';

/** A storage whose objects a test can damage. */
function place(): { readonly objects: Map<string, Uint8Array>; readonly storage: BlockStore } {
  const objects = new Map<string, Uint8Array>();
  return { objects, storage: storageOn(objects) };
}

const open = () => BatchClient.open({ catalog: memoryCatalog(), storage: connectorBlocks(new MemoryConnector()) });

it('A checkpoint has the rows as they were when it began, and tasks continue where they were', async () => {
  const { objects, storage } = place();
  const batches = await open();
  await batches.put({ text: ['a', 'b', 'c'] });
  await (await batches.claim(['text'], 1, { task: 'read' }))?.ack();
  const writing = batches.checkpoint(storage, 'monday');
  const clearing = batches.list().then(() => batches.clear()); // While it is being written.
  const { objects: count } = await writing;
  await clearing;
  expect((await batches.status()).checkpoint?.name).toBe('monday');
  expect(objects.size).toBe(count + 1); // And the list of checkpoints.

  const later = await open();
  await later.restore(storage, 'monday');
  expect(await later.get(await later.list())).toEqual({ text: ['a', 'b', 'c'] });
  const claim = await later.claim(['text'], 5, { task: 'read' });
  expect(await claim?.get()).toEqual({ text: ['b', 'c'] });
  await later.put({ text: ['d'] });
  expect(BatchMeta.count(await later.list())).toBe(4);
  await expect(later.restore(storage, 'monday')).rejects.toThrow('needs a catalog without rows');
});

it('A checkpoint that is damaged or incomplete is refused, and nothing of it becomes visible', async () => {
  const { objects, storage } = place();
  const batches = await open();
  await batches.put({ text: ['a'] });
  await expect(batches.checkpoint(storage, 'a/b')).rejects.toMatchObject({ code: 'bad_request' });
  await batches.checkpoint(storage, 'one');
  const name = [...objects.keys()].find((each) => each.endsWith('.1')) as string;
  const last = objects.get(name) as Uint8Array;
  objects.set(
    name,
    last.map((byte, at) => (at === last.length - 1 ? byte ^ 1 : byte)),
  );
  const later = await open();
  await expect(later.restore(storage, 'one')).rejects.toThrow('object 1 of checkpoint "one" is damaged');
  await expect(later.restore(storage, 'two')).rejects.toThrow('there is no checkpoint "two"');
  expect(BatchMeta.count(await later.list())).toBe(0);
});

async function textsOf(storage: BlockStore, name: string): Promise<unknown> {
  await using batches = await open();
  await batches.restore(storage, name);
  return (await batches.get(await batches.list()))['text'];
}

it('A checkpoint replaces the one of its name with its last write, and leaves nothing of the one that lost', async () => {
  const { objects, storage } = place();
  const batches = await open();
  await batches.put({ text: ['monday'] });
  await batches.checkpoint(storage, 'nightly');
  const names = () => [...objects.keys()].filter((name) => !name.startsWith('checkpoints-'));
  const monday = names();
  await batches.put({ text: ['tuesday'] });
  for (let writes = 0; writes < monday.length; writes += 1) {
    let left = writes;
    const putMany: BlockStore['putMany'] = (items) =>
      left-- > 0 ? storage.putMany(items) : Promise.reject(new Error('The disk is full.'));
    await expect(batches.checkpoint({ ...storage, putMany }, 'nightly')).rejects.toThrow('The disk is full.');
    expect(await textsOf(storage, 'nightly')).toEqual(['monday']);
    // Nobody knows whether a last write that failed has arrived, so only its segments stay.
    if (writes < monday.length - 1) expect(names()).toEqual(monday);
  }
  await batches.checkpoint(storage, 'nightly');
  expect(await textsOf(storage, 'nightly')).toEqual(['monday', 'tuesday']);
  expect(monday.filter((name) => objects.has(name))).toEqual(['nightly']);
});

it('The checkpoints v1 and v1.1 do not meet, and none overwrites a segment of version 1', async () => {
  const { objects, storage } = place();
  const batches = await open();
  await batches.put({ text: ['a'] });
  await batches.checkpoint(storage, 'old');
  const { prefix, segments } = JSON.parse(Buffer.from(objects.get('old') as Uint8Array).toString());
  for (const at of [0, 1]) objects.set(`old.${at}`, objects.get(`${prefix}.${at}`) as Uint8Array);
  objects.set('old', Buffer.from(JSON.stringify({ version: 1, segments })));
  await batches.checkpoint(storage, 'v1');
  await batches.put({ text: ['b'] });
  await batches.checkpoint(storage, 'v1.1');
  await expect(batches.checkpoint(storage, 'old.1')).rejects.toThrow('use another name');
  const texts = await Promise.all(['old', 'v1', 'v1.1'].map((name) => textsOf(storage, name)));
  expect(texts).toEqual([['a'], ['a'], ['a', 'b']]);
});

it('A restored copy in the same storage neither overwrites nor deletes cells of the original', async () => {
  const [{ storage }, { storage: backup }] = [place(), place()];
  const client = (catalog = memoryCatalog()) => BatchClient.open({ catalog, storage, cacheBytes: 1 });
  const catalog = memoryCatalog();
  const [live, copy, early] = [await client(), await client(catalog), await client(catalog)];
  await live.put({ text: ['old'] });
  await live.checkpoint(backup, 'monday');
  await copy.restore(backup, 'monday');
  await live.put({ text: ['real'] });
  await copy.put({ text: ['test'] });
  await expect(early.put({ text: ['unreadable'] })).rejects.toThrow('restored after this client was opened');
  expect(await (await client(catalog)).get(await copy.list())).toEqual({ text: ['old', 'test'] });
  await copy.clear();
  expect(await live.get(await live.list())).toEqual({ text: ['old', 'real'] });
});

it('A storage of cells that throws fails a checkpoint and a restore with an error that says to repeat them', async () => {
  const [cells, saved] = [place().storage, place().storage];
  const storage = { ...cells };
  await using batches = await BatchClient.open({ catalog: memoryCatalog(), storage });
  await using copy = await BatchClient.open({ catalog: memoryCatalog(), storage });
  await batches.put({ text: ['a'] });
  await batches.checkpoint(saved, 'monday');
  const cause = new Error('The connection was reset.');
  storage.getMany = () => Promise.reject(cause);
  storage.putMany = () => Promise.reject(cause);
  const failure = { code: 'storage', retryable: true, cause };
  await expect(batches.checkpoint(saved, 'monday')).rejects.toMatchObject(failure);
  await expect(copy.restore(saved, 'monday')).rejects.toMatchObject(failure);
});
