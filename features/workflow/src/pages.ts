import { ClusterError } from '@muster/base';

/** Reads a page of `count` items, or of fewer if no message can carry them together. Returns the count that it asked for. */
export async function readPage<T>(
  count: number,
  read: (count: number) => Promise<readonly T[]>,
): Promise<{ readonly items: readonly T[]; readonly count: number }> {
  try {
    return { items: await read(count), count };
  } catch (error) {
    if (!(count > 1 && error instanceof ClusterError && error.code === 'not_serializable')) throw error;
    return readPage(Math.ceil(Math.min(count, 2 ** 17) / 2), read);
  }
}
