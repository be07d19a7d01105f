// Adapts a connector of the object store to `BlockStore`, so that a pipeline can keep its blocks there.
import type { Connector, Reply } from '@muster/store';
import { StoreError } from '@muster/store';
import type { BlockStore } from './block-store.ts';

/** The most concurrent connector calls for one batch. */
const width = 64;

/**
 * Keeps blocks in any connector. Their keys follow from their names, so that what a dead process has written can be
 * found and removed. Connectors without such keys choose them, and the catalog keeps them as notes.
 */
export function connectorBlocks(connector: Connector): BlockStore {
  const keyOf = ({ name, note }: { readonly name: string; readonly note?: string | undefined }): string =>
    note ?? connector.keyFor?.(name) ?? '';
  return {
    async putMany(blocks, options) {
      if (connector.keyFor === undefined || connector.set === undefined)
        return connector.putBatch(
          blocks.map(({ bytes }) => bytes),
          options,
        );
      return each(blocks, async ({ name, bytes }) => {
        await connector.set?.(keyOf({ name }), bytes, options);
        return undefined;
      });
    },
    getMany: (blocks, options) => connector.getBatch(blocks.map(keyOf), options),
    // A block of a dead writer may have no key.
    deleteMany: (blocks, options) =>
      each(blocks, (block) => (keyOf(block) === '' ? Promise.resolve() : connector.evict(keyOf(block), options))),
    close: () => connector.close(),
  };
}

/** Runs a call for each item, some at a time. */
export async function each<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<Reply<R>[]> {
  const replies: Reply<R>[] = [];
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let at = next++; at < items.length; at = next++)
      replies[at] = await work(items[at] as T).then(
        (value): Reply<R> => ({ ok: true, value }),
        (error: unknown): Reply<R> => ({ ok: false, error: asStoreError(error) }),
      );
  };
  await Promise.all(Array.from({ length: Math.min(width, items.length) }, lane));
  return replies;
}

export function asStoreError(error: unknown): StoreError {
  return error instanceof StoreError ? error : new StoreError('lost', { detail: String(error), cause: error });
}
