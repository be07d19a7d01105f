import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { storageOn } from '../../test/map-storage.ts';
import { BatchClient, memoryCatalog, type BlockStore } from '../index.ts';

/** A checkpoint `last`. `before` hears of each deletion, with its number. */
async function lab(before: (deletion: number) => unknown) {
  const [objects, clock] = [new Map<string, Uint8Array>(), virtualClock()];
  const inner = storageOn(objects);
  let deletions = 0;
  const storage: BlockStore = {
    ...inner,
    async deleteMany(items) {
      await before((deletions += 1));
      return inner.deleteMany(items);
    },
  };
  const batches = await BatchClient.open({ catalog: memoryCatalog({ clock }), storage: { kind: 'memory' }, clock });
  await batches.put({ n: [1] });
  await batches.checkpoint(storage, 'last');
  return { batches, storage, objects, clock };
}

it('A slow removal leaves a checkpoint that has taken its name meanwhile', async () => {
  let saving: Promise<unknown> | undefined;
  const { batches, storage, clock } = await lab(async (deletion) => {
    if (deletion !== 2) return;
    saving = batches.checkpoint(storage, 'last');
    await new Promise(setImmediate);
    clock.advance(5_000);
    await saving;
  });
  expect(await batches.removeCheckpoint(storage, 'last')).toBe(true);
  expect(await batches.checkpoints(storage)).toMatchObject([{ name: 'last' }]);
  const copy = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await copy.restore(storage, 'last');
  expect(await copy.get(await copy.list())).toEqual({ n: [1] });
});

it('A removal that cannot delete the list fails with `storage`, and the next one deletes it', async () => {
  const { batches, storage, objects } = await lab((deletion) => deletion === 4 && Promise.reject(new Error('busy')));
  await expect(batches.removeCheckpoint(storage, 'last')).rejects.toMatchObject({ code: 'storage' });
  await batches.removeCheckpoint(storage, 'last');
  expect(objects.size).toBe(0);
});

it('A storage that throws when it is read fails a list and a removal with `storage`', async () => {
  const { batches, storage } = await lab(() => undefined);
  const cause = new Error('busy');
  const failing = { ...storage, getMany: () => Promise.reject(cause) };
  await expect(batches.checkpoints(failing)).rejects.toMatchObject({ code: 'storage', cause });
  await expect(batches.removeCheckpoint(failing, 'last')).rejects.toMatchObject({ code: 'storage', cause });
});
