import type { BlockStore } from '../src/storage/block-store.ts';

/** A storage whose objects a test can see and damage. */
export function storageOn(objects: Map<string, Uint8Array>): BlockStore {
  const each = <T, R>(items: readonly T[], work: (item: T) => R): Promise<{ ok: true; value: R }[]> =>
    Promise.resolve(items.map((item) => ({ ok: true, value: work(item) })));
  return {
    putMany: (items) => each(items, ({ name, bytes }) => void objects.set(name, Uint8Array.from(bytes))),
    getMany: (items) => each(items, ({ name }) => objects.get(name)?.slice()),
    deleteMany: (items) => each(items, ({ name }) => void objects.delete(name)),
    close: () => Promise.resolve(),
  };
}
