// Reads and writes the objects of a checkpoint: its manifest, and the segments that it names.
import { createHash } from 'node:crypto';
import { StoreError, type Reply } from '@muster/store';
import { BatchError, reasonOf } from '../errors.ts';
import type { BlockStore } from './block-store.ts';

/** One object of a checkpoint: blocks behind one another, or a piece of the catalog's state. */
export interface Segment {
  readonly hash: string;
  /** Number and length of each block. Undefined: a piece of the state. */
  readonly blocks?: readonly (readonly [number: number, length: number])[];
}

/**
 * Describes a checkpoint. It is written last, under the checkpoint's name, and so replaces an earlier checkpoint
 * atomically.
 */
export interface Manifest {
  readonly version: number;
  /** The prefix of the names of its segments. Version 1 has none, and uses the checkpoint's name. */
  readonly prefix?: string;
  /** When it was taken, in milliseconds since 1970 and always after the one that it replaces, and its size. */
  readonly at?: number;
  readonly bytes?: number;
  /** The id of its catalog, and a number that grows with each state of that catalog. */
  readonly born?: string;
  readonly stamp?: number;
  readonly segments: readonly Segment[];
}

class DamagedManifest extends BatchError {}

/** Whether `manifestOf` failed because the object is not a valid manifest. */
export const isDamage = (error: unknown): boolean =>
  error instanceof DamagedManifest ||
  (error instanceof BatchError && error.cause instanceof StoreError && error.cause.code === 'corrupt');

/** The names of all objects of a checkpoint. */
export async function objectsOf(storage: BlockStore, name: string): Promise<string[]> {
  const { prefix = name, segments = [] } = (await manifestOf(storage, name).catch(() => undefined)) ?? {};
  return [name, ...segments.map((_, at) => `${prefix}.${at}`)];
}

/** Valid checkpoint names. Every storage accepts them, also with a number appended. */
const nameForm = /^[\w.-]{1,80}$/;

/** Undefined: there is no object of this name. @throws BatchError `bad_request` for the name, `storage` if it is something else */
export async function manifestOf(storage: BlockStore, name: string): Promise<Manifest | undefined> {
  if (typeof name !== 'string' || !nameForm.test(name))
    throw new BatchError(
      'bad_request',
      `a checkpoint is named with 1 to 80 letters, digits, dots and dashes; got "${name}"`,
    );
  const found = await readObject(storage, name);
  if (found === undefined) return undefined;
  let newest = parsed(found, name);
  for (const bytes of await copiesIn(storage, name))
    try {
      const other = parsed(bytes, name);
      if ((other.at ?? 0) > (newest.at ?? Infinity)) newest = other;
    } catch {
      // A copy that is damaged replaces no good one.
    }
  return newest;
}

function parsed(found: Uint8Array, name: string): Manifest {
  try {
    const manifest = JSON.parse(Buffer.from(found).toString()) as Manifest;
    if (manifest.version > 2 || (typeof manifest.version === 'number' && Array.isArray(manifest.segments)))
      return manifest;
    throw new TypeError('It has no version, or no segments.');
  } catch (cause) {
    const why = `the object "${name}" is damaged, or a part of something else; remove the checkpoint, or use another name`;
    throw new DamagedManifest('storage', why, { cause });
  }
}

/** Segments of version 1 stay, since their names may belong to another checkpoint by now. A failure only wastes room. */
export async function removeSegments(
  storage: BlockStore,
  { prefix, segments }: Omit<Manifest, 'version'>,
): Promise<void> {
  if (prefix === undefined) return;
  await storage.deleteMany(segments.map((_, at) => ({ name: `${prefix}.${at}` }))).catch(() => undefined);
}

export const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('base64url');

/** The value of a reply. @throws BatchError `storage` */
export function valueOf<T>(reply: Reply<T> | undefined): T | undefined {
  if (reply?.ok === false) throw new BatchError('storage', reasonOf(reply.error), { cause: reply.error });
  return reply?.value;
}

/** For `catch`, since a caller's own storage may throw in place of a reply. @throws BatchError */
export function asStorageError(cause: unknown): never {
  throw cause instanceof BatchError ? cause : new BatchError('storage', reasonOf(cause), { cause });
}

export async function readObject(storage: BlockStore, name: string): Promise<Uint8Array | undefined> {
  return valueOf((await storage.getMany([{ name }]).catch(asStorageError))[0]);
}

/** The copies of this name on the units that answer. None if the storage has no units. */
export async function copiesIn(storage: BlockStore, name: string): Promise<Uint8Array[]> {
  const copies = (await storage.copiesOf?.(name)) ?? [];
  return copies.flatMap(({ reply }) => (reply.ok && reply.value !== undefined ? [reply.value] : []));
}

/** @throws BatchError `bad_request` if the object could not be found by its name */
export async function writeObject(
  storage: BlockStore,
  name: string,
  bytes: Uint8Array,
  replaces = true,
): Promise<void> {
  const note = valueOf((await storage.putMany([{ name, bytes, replaces }]).catch(asStorageError))[0]);
  if (note === undefined || (await readObject(storage, name).catch(() => undefined)) !== undefined) return;
  await storage.deleteMany([{ name, note }]).catch(() => undefined);
  throw new BatchError(
    'bad_request',
    'a checkpoint needs a storage that keeps objects by their names, and this one chooses keys',
  );
}
