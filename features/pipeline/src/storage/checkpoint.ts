// Copies a pipeline's blocks and the state of its catalog to a checkpoint, and restores them.
import { wallClock } from '@muster/base';
import type { StoredCatalog } from '../catalog/snapshot.ts';
import { readBlock } from '../columns/block.ts';
import { values } from '../columns/column.ts';
import { BatchError, hadRows } from '../errors.ts';
import type { CatalogLink } from '../link.ts';
import { readState, readStatus } from '../status.ts';
import { newPrefix, type BlockName, type BlockStore } from './block-store.ts';
import { serialized, replaceable, setListed } from './checkpoint-list.ts';
import {
  asStorageError,
  hashOf,
  manifestOf,
  readObject,
  removeSegments,
  valueOf,
  writeObject,
  type Manifest,
  type Segment,
} from './manifest.ts';

/** The size of a checkpoint. */
export interface CheckpointFacts {
  readonly objects: number;
  readonly bytes: number;
}

/**
 * A checkpoint blocks the deletion of blocks. This hold expires after this many ms without progress, since its process
 * may have died.
 */
const holdMs = 300_000;
const renewMs = 30_000;
/** Bytes of a segment, about. */
const segmentBytes = 8 * 1024 * 1024;
/** Blocks that are read at a time. */
const together = 64;

interface Writing {
  readonly link: CatalogLink;
  readonly from: Pick<BlockStore, 'getMany'>;
  readonly to: BlockStore;
  readonly name: string;
  readonly nameOf: (block: number, notes: Readonly<Record<string, string>>) => BlockName;
}

export async function writeCheckpoint({ link, from, to, name, nameOf }: Writing): Promise<CheckpointFacts> {
  const prefix = newPrefix();
  const segments: Segment[] = [];
  let written = 0;
  let saved: string | undefined;
  let mayBeSaved = false;
  let heldAt = -Infinity;
  const hold = async (): Promise<void> => {
    if (link.clock.now() - heldAt < renewMs) return;
    heldAt = link.clock.now();
    await link.ask({ op: 'hold', ms: holdMs, by: prefix });
  };
  const write = async (bytes: Uint8Array, blocks?: Segment['blocks']): Promise<void> => {
    await hold();
    segments.push({ hash: hashOf(bytes), ...(blocks && { blocks }) });
    await writeObject(to, `${prefix}.${segments.length - 1}`, bytes, false);
    written += bytes.length;
  };
  await hold();
  try {
    const state = await readState(link);
    await replaceable(to, name); // Refuses a wrong name before all is copied.
    for (let at = 0; at < state.length; at += segmentBytes) await write(state.subarray(at, at + segmentBytes));
    const { blocks: triples, notes, born, now, nextId } = values.unpack(state) as StoredCatalog;
    const known = Object.fromEntries(notes);
    const all = Array.from({ length: triples.length / 3 }, (_, at) => triples[3 * at] as number);
    let ready: { readonly block: number; readonly bytes: Uint8Array }[] = [];
    let size = 0;
    const flush = async (): Promise<void> => {
      if (ready.length === 0) return;
      const lengths = ready.map(({ block, bytes }) => [block, bytes.length] as const);
      await write(Buffer.concat(ready.map(({ bytes }) => bytes)), lengths);
      [ready, size] = [[], 0];
    };
    for (let at = 0; at < all.length; at += together) {
      const some = all.slice(at, at + together);
      await hold();
      const replies = await from.getMany(some.map((block) => nameOf(block, known)));
      for (const [index, block] of some.entries()) {
        const bytes = valueOf(replies[index]);
        if (bytes === undefined) throw new BatchError('storage', `block ${block} is missing`);
        readBlock(bytes, nameOf(block, known).name); // One that is cut off must not replace a good checkpoint.
        ready.push({ block, bytes });
        size += bytes.length;
        if (size >= segmentBytes) await flush();
      }
    }
    await flush();
    const stamp = now + nextId;
    const replaced = await serialized(link.clock, async () => {
      await setListed(to, name, true);
      const earlier = await replaceable(to, name);
      // A checkpoint that began later has already been saved under this name.
      if (earlier?.born === born && (earlier.stamp ?? 0) > stamp) return undefined;
      // If only some units took the manifest, the segments of both checkpoints would have to stay.
      for (const { reply, isKeeper } of (await to.copiesOf?.(name)) ?? []) if (isKeeper) valueOf(reply);
      const at = Math.max(wallClock(), (earlier?.at ?? 0) + 1);
      const manifest: Manifest = { version: 2, prefix, at, bytes: written, born, stamp, segments };
      mayBeSaved = true;
      await writeObject(to, name, Buffer.from(JSON.stringify(manifest)));
      saved = name;
      return earlier;
    });
    if (replaced !== undefined) await removeSegments(to, replaced);
    return { objects: segments.length + 1, bytes: written };
  } finally {
    if (!mayBeSaved) await removeSegments(to, { prefix, segments });
    await link.ask({ op: 'hold', ms: 0, saved, by: prefix });
  }
}

interface Reading extends Omit<Writing, 'nameOf'> {
  readonly from: BlockStore;
}

export async function readCheckpoint({ link, from, to, name }: Reading): Promise<CheckpointFacts & { born: string }> {
  const manifest = await manifestOf(from, name);
  if (manifest === undefined) throw new BatchError('bad_request', `there is no checkpoint "${name}"`);
  const { version, prefix = name, segments } = manifest;
  if (version > 2) throw new BatchError('storage', `checkpoint "${name}" has version ${version}, not 1 or 2`);
  const { partitions } = await readStatus(link);
  if (Object.values(partitions).some(({ made }) => made > 0)) throw hadRows();
  // The catalog that was saved may still use its names, in the same storage.
  const born = newPrefix();
  const read = async (at: number): Promise<Uint8Array> => {
    const bytes = await readObject(from, `${prefix}.${at}`);
    if (bytes !== undefined && hashOf(bytes) === segments[at]?.hash) return bytes;
    throw new BatchError('storage', `object ${at} of checkpoint "${name}" is ${bytes ? 'damaged' : 'missing'}`);
  };
  const count = segments.findIndex(({ blocks }) => blocks !== undefined);
  const pieces = await Promise.all(segments.slice(0, count === -1 ? undefined : count).map((_, at) => read(at)));
  const state = values.unpack(Buffer.concat(pieces)) as StoredCatalog;
  const notes: [number, string][] = [];
  let bytes = pieces.reduce((sum, { length }) => sum + length, 0);
  const written: BlockName[] = [];
  try {
    for (let at = pieces.length; at < segments.length; at += 1) {
      const segment = await read(at);
      let start = 0;
      const blocks = (segments[at]?.blocks ?? []).map(([block, length]) => {
        return { block, name: `${born}.${block}`, bytes: segment.slice(start, (start += length)) };
      });
      const replies = await to.putMany(blocks).catch(asStorageError);
      for (const [index, reply] of replies.entries())
        if (reply.ok) written.push({ name: blocks[index]?.name ?? '', note: reply.value });
      for (const [index, { block }] of blocks.entries()) {
        const note = valueOf(replies[index]);
        if (note !== undefined) notes.push([block, note]);
      }
      bytes += segment.length;
    }
    // Rows appear when all of their cells are there.
    await load(link, born, values.pack({ ...state, born, notes }));
  } catch (error) {
    const mayBeLoaded = error instanceof BatchError && error.code === 'unavailable';
    if (!mayBeLoaded) await to.deleteMany(written).catch(() => undefined);
    throw error;
  }
  return { born, objects: segments.length + 1, bytes };
}

async function load(link: CatalogLink, born: string, state: Uint8Array): Promise<void> {
  for (let from = 0; from < state.length; from += segmentBytes) {
    const piece = state.subarray(from, from + segmentBytes);
    await link.ask({ op: 'load', piece, isLast: from + segmentBytes >= state.length, from, born });
  }
}
