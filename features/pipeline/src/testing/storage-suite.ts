// The conformance tests that every storage of a pipeline must pass.
import { refuseUnknown } from '@muster/base';
import assert from 'node:assert/strict';
import type { Reply } from '@muster/store';
import { BatchClient } from '../client.ts';
import { memoryCatalog } from '../link.ts';
import { BatchMeta } from '../meta.ts';
import type { BlockStore } from '../storage/block-store.ts';

/** The test runner, handed in so that the suite depends on none: those of vitest, jest and node:test fit. */
export interface TestTools {
  readonly describe: (name: string, body: () => void) => void;
  readonly it: (name: string, body: () => Promise<void>) => void;
}

/** Options of `storageSuite`. */
export interface StorageSuiteOptions {
  /** Opens a storage that is empty. The suite closes it. */
  readonly open: () => Promise<BlockStore> | BlockStore;
  /** The number of blocks that it keeps. With it, the suite also checks that nothing is left behind. */
  readonly count?: ((storage: BlockStore) => Promise<number> | number) | undefined;
}

type Check = (sentence: string, body: (storage: BlockStore) => Promise<void>) => void;

/**
 * The tests that every storage of a pipeline must pass. Run them on a new one with
 *
 *     storageSuite({ describe, it }, 'mine', { open: () => new MyBlocks() });
 */
export function storageSuite({ describe, it }: TestTools, name: string, options: StorageSuiteOptions): void {
  refuseUnknown(options, ['open', 'count'], 'storageSuite');
  const check: Check = (sentence, body) =>
    it(sentence, async () => {
      const storage = await options.open();
      try {
        await body(storage);
      } finally {
        await storage.close();
        await storage.close();
      }
    });
  describe(`${name} is a storage for batches:`, () => {
    keepsBlocks(check);
    servesClients(check, options);
  });
}

function keepsBlocks(check: Check): void {
  check('returns each block by its name, in the order in which it was asked', async (storage) => {
    const names = Array.from({ length: 100 }, (_, n) => `suite-1.${n}`);
    const blocks = names.map((name, n) => ({ name, bytes: new Uint8Array(n * 100).fill(n) }));
    const notes = valuesOf(await storage.putMany(blocks));
    const order = names.map((_, n) => (n * 37) % 100);
    const found = valuesOf(await storage.getMany(order.map((n) => ({ name: names[n] as string, note: notes[n] }))));
    for (const [at, n] of order.entries()) assert.deepEqual([...(found[at] ?? [])], [...(blocks[n]?.bytes ?? [])]);
  });

  check('says that a block is missing without an error, and deletes missing ones', async (storage) => {
    const [note] = valuesOf(await storage.putMany([{ name: 'suite-2.1', bytes: Uint8Array.of(1) }]));
    const names = [{ name: 'suite-2.1', note }, { name: 'suite-2.2' }];
    valuesOf(await storage.deleteMany(names));
    valuesOf(await storage.deleteMany(names));
    assert.deepEqual(valuesOf(await storage.getMany(names)), [undefined, undefined]);
  });

  check('accepts calls without blocks', async (storage) => {
    assert.deepEqual(
      [await storage.putMany([]), await storage.getMany([]), await storage.deleteMany([])],
      [[], [], []],
    );
  });
}

function servesClients(check: Check, { count }: StorageSuiteOptions): void {
  check('serves a client from the first put to the last clear', async (storage) => {
    const batches = await BatchClient.open({ catalog: memoryCatalog(), storage, blockBytes: 70_000 });
    const text = Array.from({ length: 1_000 }, (_, n) => `${n} `.repeat(n % 50));
    const large = text.map((_, n) => Float32Array.from({ length: 200 }, (__, at) => n + at));
    const first = await batches.put({ text, large });
    const more = await batches.put({ length: Float64Array.from(text, ({ length }) => length) }, { rows: first });
    const all = BatchMeta.union([first, more]);
    const { length } = (await batches.get(BatchMeta.slice(all, 100, 900))) as { length: Float64Array };
    assert.deepEqual(
      [...length],
      text.slice(100, 900).map((each) => each.length),
    );
    const { large: found } = (await batches.get(BatchMeta.slice(all, 990))) as { large: Float32Array[] };
    assert.deepEqual(found, large.slice(990));
    const claim = await batches.claim(['text', 'length'], 10, { task: 'suite' });
    assert.deepEqual((await claim?.get())?.['text'], text.slice(0, 10));
    await batches.clear(first, ['large']);
    await batches.put({ text: ['the last one'] });
    await batches.clear();
    assert.equal((await batches.status()).garbage, 0);
    if (count !== undefined) assert.equal(await count(storage), 1); // The mark.
  });
}

function valuesOf<T>(replies: readonly Reply<T>[]): T[] {
  return replies.map((reply) => {
    if (!reply.ok) throw reply.error;
    return reply.value;
  });
}
