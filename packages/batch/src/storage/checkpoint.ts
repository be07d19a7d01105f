import { createHash } from 'node:crypto';
import type { Reply } from '@muster/store';
import type { StoredCatalog } from '../catalog/snapshot.ts';
import { values } from '../columns/column.ts';
import { BatchError, reasonOf } from '../errors.ts';
import type { CatalogLink } from '../link.ts';
import { newPrefix, type BlockName, type BlockStore } from './block-store.ts';

/** What a checkpoint has. */
export interface CheckpointFacts {
  readonly objects: number;
  readonly bytes: number;
}

/** One object of a checkpoint: blocks behind one another, or a piece of the catalog's state. */
interface Segment {
  readonly hash: string;
  /** Number and length of each block. Undefined: a piece of the state. */
  readonly blocks?: readonly (readonly [number: number, length: number])[];
}

/** Is written last, under the checkpoint's name. That one write replaces an earlier checkpoint of this name. */
interface Manifest {
  readonly version: number;
  /** What the names of its segments begin with. Version 1 has none, and uses the checkpoint's name. */
  readonly prefix?: string;
  readonly segments: readonly Segment[];
}

/** Milliseconds for a checkpoint. Until then, or its end, no block is deleted. */
const holdMs = 3_600_000;
/** Every storage can have objects with these names and a number. */
const nameForm = /^[\w.-]{1,80}$/;
/** Bytes of a segment, about. */
const segmentBytes = 8 * 1024 * 1024;
/** Blocks that are read at a time. */
const together = 64;

interface Writing {
  readonly link: CatalogLink;
  readonly from: BlockStore;
  readonly to: BlockStore;
  readonly name: string;
  readonly nameOf: (block: number, notes: Readonly<Record<string, string>>) => BlockName;
}

export async function writeCheckpoint({ link, from, to, name, nameOf }: Writing): Promise<CheckpointFacts> {
  if (!nameForm.test(name))
    throw new BatchError(
      'bad_request',
      `a checkpoint is named with 1 to 80 letters, digits, dots and dashes; got "${name}"`,
    );
  const prefix = newPrefix();
  const segments: Segment[] = [];
  let written = 0;
  let saved: string | undefined;
  let mayBeSaved = false;
  const write = async (bytes: Uint8Array, blocks?: Segment['blocks']): Promise<void> => {
    segments.push({ hash: hashOf(bytes), ...(blocks && { blocks }) });
    one(await to.putMany([{ name: `${prefix}.${segments.length - 1}`, bytes }]));
    written += bytes.length;
  };
  await link.ask({ op: 'hold', ms: holdMs });
  try {
    const state = await stateOf(link);
    await manifestOf(to, name); // Refuses a name that is taken before all is copied.
    for (let at = 0; at < state.length; at += segmentBytes) await write(state.subarray(at, at + segmentBytes));
    const { blocks: triples, notes } = values.unpack(state) as StoredCatalog;
    const known = Object.fromEntries(notes);
    const all = Array.from({ length: triples.length / 3 }, (_, at) => triples[3 * at] as number);
    let ready: { readonly block: number; readonly bytes: Uint8Array }[] = [];
    const flush = async (): Promise<void> => {
      if (ready.length === 0) return;
      const lengths = ready.map(({ block, bytes }) => [block, bytes.length] as const);
      await write(Buffer.concat(ready.map(({ bytes }) => bytes)), lengths);
      ready = [];
    };
    for (let at = 0; at < all.length; at += together) {
      const some = all.slice(at, at + together);
      const replies = await from.getMany(some.map((block) => nameOf(block, known)));
      for (const [index, block] of some.entries()) {
        const bytes = one(replies.slice(index, index + 1));
        if (bytes === undefined) throw new BatchError('storage', `block ${block} is missing`);
        ready.push({ block, bytes });
        if (ready.reduce((sum, each) => sum + each.bytes.length, 0) >= segmentBytes) await flush();
      }
    }
    await flush();
    const manifest: Manifest = { version: 2, prefix, segments };
    const replaced = await manifestOf(to, name);
    mayBeSaved = true;
    one(await to.putMany([{ name, bytes: Buffer.from(JSON.stringify(manifest)) }]));
    saved = name;
    if (replaced !== undefined) await removeSegments(to, replaced);
    return { objects: segments.length + 1, bytes: written };
  } finally {
    if (!mayBeSaved) await removeSegments(to, { prefix, segments });
    await link.ask({ op: 'hold', ms: 0, saved });
  }
}

/** Undefined: there is no object of this name. @throws BatchError `storage` if the object is something else */
async function manifestOf(storage: BlockStore, name: string): Promise<Manifest | undefined> {
  const found = one(await storage.getMany([{ name }]));
  if (found === undefined) return undefined;
  try {
    const manifest = JSON.parse(Buffer.from(found).toString()) as Manifest;
    if (typeof manifest.version === 'number') return manifest;
    throw new TypeError('It has no version.');
  } catch (cause) {
    const why = `the object "${name}" is damaged, or a part of something else; use another name for the checkpoint`;
    throw new BatchError('storage', why, { cause });
  }
}

/** Segments of version 1 stay, since their names may belong to another checkpoint by now. A failure only wastes room. */
async function removeSegments(storage: BlockStore, { prefix, segments }: Omit<Manifest, 'version'>): Promise<void> {
  if (prefix === undefined) return;
  await storage.deleteMany(segments.map((_, at) => ({ name: `${prefix}.${at}` }))).catch(() => undefined);
}

async function stateOf(link: CatalogLink): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for (let from = 0; ;) {
    const { piece, size } = await link.ask({ op: 'state', from });
    pieces.push(piece);
    from += piece.length;
    if (from >= size) return Buffer.concat(pieces);
  }
}

interface Reading extends Omit<Writing, 'nameOf'> {}

export async function readCheckpoint({ link, from, to, name }: Reading): Promise<CheckpointFacts & { born: string }> {
  const manifest = await manifestOf(from, name);
  if (manifest === undefined) throw new BatchError('bad_request', `there is no checkpoint "${name}"`);
  const { version, prefix = name, segments } = manifest;
  if (version > 2) throw new BatchError('storage', `checkpoint "${name}" has version ${version}, not 1 or 2`);
  const { partitions } = await link.ask({ op: 'status' });
  if (Object.values(partitions).some(({ made }) => made > 0))
    throw new BatchError('bad_request', 'a checkpoint needs a catalog without rows');
  // The catalog that was saved may still use its names, in the same storage.
  const born = newPrefix();
  const read = async (at: number): Promise<Uint8Array> => {
    const bytes = one(await from.getMany([{ name: `${prefix}.${at}` }]));
    if (bytes !== undefined && hashOf(bytes) === segments[at]?.hash) return bytes;
    throw new BatchError('storage', `object ${at} of checkpoint "${name}" is ${bytes ? 'damaged' : 'missing'}`);
  };
  const count = segments.findIndex(({ blocks }) => blocks !== undefined);
  const pieces = await Promise.all(segments.slice(0, count === -1 ? undefined : count).map((_, at) => read(at)));
  const state = values.unpack(Buffer.concat(pieces)) as StoredCatalog;
  const notes: [number, string][] = [];
  let bytes = pieces.reduce((sum, { length }) => sum + length, 0);
  for (let at = pieces.length; at < segments.length; at += 1) {
    const segment = await read(at);
    let start = 0;
    const blocks = (segments[at]?.blocks ?? []).map(([block, length]) => {
      return { block, name: `${born}.${block}`, bytes: segment.slice(start, (start += length)) };
    });
    const replies = await to.putMany(blocks);
    for (const [index, { block }] of blocks.entries()) {
      const note = one(replies.slice(index, index + 1));
      if (note !== undefined) notes.push([block, note]);
    }
    bytes += segment.length;
  }
  // Rows appear when all of their cells are there.
  const packed = values.pack({ ...state, born, notes });
  for (let at = 0; at < packed.length; at += segmentBytes) {
    const piece = packed.subarray(at, at + segmentBytes);
    await link.ask({ op: 'load', piece, isLast: at + segmentBytes >= packed.length });
  }
  return { born, objects: segments.length + 1, bytes };
}

const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('base64url');

/** The value of a single reply. @throws BatchError `storage` */
function one<T>([reply]: readonly Reply<T>[]): T | undefined {
  if (reply?.ok === false) throw new BatchError('storage', reasonOf(reply.error), { cause: reply.error });
  return reply?.value;
}
