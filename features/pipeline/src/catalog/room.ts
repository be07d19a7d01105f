// Backpressure: checks whether new rows fit into a partition, and keeps the reservations (rooms) of producers.
import { BatchError } from '../errors.ts';
import type { Change, Reserved } from './ops.ts';
import type { Partition } from './partition.ts';
import type { CatalogState, Room } from './state.ts';

/** Calls that need room in a partition. */
export type Adding = Extract<Change, { op: 'begin' | 'reserve' }>;

export const isAdding = (op: { readonly op: string }): op is Adding => op.op === 'begin' || op.op === 'reserve';

/** Columns for existing rows never wait: if they did, a full partition could not be emptied. */
const addsRows = (op: Adding): boolean => op.op === 'reserve' || op.rows === undefined;

export function hasRoom({ options, rows, writing, bytes }: Partition, op: Adding): boolean {
  if (!addsRows(op)) return true;
  return rows + writing + op.count <= (options.rows ?? Infinity) && bytes + op.bytes <= (options.bytes ?? Infinity);
}

/** Why these rows can never fit into the partition. Undefined: they can. */
export function tooLarge({ name, options }: Partition, op: Adding): string | undefined {
  if (!addsRows(op)) return undefined;
  if (op.count > (options.rows ?? Infinity)) return `"${name}" takes at most ${options.rows} rows; got ${op.count}`;
  return op.bytes > (options.bytes ?? Infinity)
    ? `"${name}" takes at most ${options.bytes} bytes; got ${op.bytes}`
    : undefined;
}

/** @throws BatchError `bad_request` if new rows can never be put there */
export function mustFit(partition: Partition, op: Adding): void {
  const why = partition.isFinished ? `"${partition.name}" is finished and takes no more rows` : tooLarge(partition, op);
  if (addsRows(op) && why !== undefined) throw new BatchError('bad_request', why);
}

/** Keeps room for rows that somebody is about to make. */
export function reserve(state: CatalogState, op: Extract<Change, { op: 'reserve' }>): Reserved | 'full' {
  const partition = state.partition(op.partition);
  mustFit(partition, op);
  if (!hasRoom(partition, op)) return 'full';
  const room = state.nextId++;
  const until = state.now + op.lease;
  partition.writing += op.count;
  partition.bytes += op.bytes;
  state.rooms.set(room, { partition: op.partition, rows: op.count, bytes: op.bytes, until });
  state.watch(room, until);
  return { room };
}

/** Gives back what is left of a room. */
export function leave(state: CatalogState, id: number): null {
  const room = state.rooms.get(id);
  if (room === undefined) return null;
  const partition = state.partition(room.partition);
  partition.writing -= room.rows;
  partition.bytes -= room.bytes;
  state.rooms.delete(id);
  return null;
}

/** Whether a room is enough for a put. Its bytes may be more, since nobody knows them before. */
export const isEnoughFor = (room: Room | undefined, { partition, count }: Adding): room is Room =>
  room !== undefined && room.partition === partition && room.rows >= count;

/** A put takes its share of a room, and the last one all that is left. */
export function takeFrom(room: Room, partition: Partition, { count, bytes }: Adding): void {
  const size = count === room.rows ? room.bytes : Math.min(bytes, room.bytes);
  room.rows -= count;
  room.bytes -= size;
  partition.writing -= count;
  partition.bytes -= size;
}
