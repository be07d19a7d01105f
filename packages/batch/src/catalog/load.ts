import { values } from '../columns/column.ts';
import { BatchError, hadRows } from '../errors.ts';
import type { Change } from './ops.ts';
import { restoreInto, type StoredCatalog } from './snapshot.ts';
import type { CatalogState } from './state.ts';

/** Takes a piece of a checkpoint's state, and with the last one the state itself. */
export function load(state: CatalogState, { piece, isLast, from, born }: Extract<Change, { op: 'load' }>): null {
  if (born === state.born) return null; // The answer to the last piece was lost.
  if ([...state.partitions.values()].some(({ next }) => next > 0) || state.nextBlock > 1) throw hadRows();
  const before = from === 0 ? [] : state.loading;
  const size = before.reduce((sum, { length }) => sum + length, 0);
  if (from !== undefined && from > 0 && from + piece.length === size && !isLast) return null;
  if (from !== undefined && from !== size) throw new BatchError('bad_request', 'another restore is under way');
  state.loading = [...before, piece];
  if (!isLast) return null;
  const stored = unpacked(state.loading);
  const { storage, units, copies, mark, now } = state;
  state.partitions.clear();
  state.rooms.clear();
  // Blocks that nobody needs were not copied.
  restoreInto(state, { ...stored, storage, units, copies, mark, loading: [], garbage: [] });
  state.now = Math.max(now, state.now);
  return null;
}

/** @throws BatchError `bad_request` if the pieces are of two states */
function unpacked(pieces: readonly Uint8Array[]): StoredCatalog {
  try {
    return values.unpack(Buffer.concat(pieces)) as StoredCatalog;
  } catch (cause) {
    throw new BatchError('bad_request', 'another restore is under way', { cause });
  }
}
