// Lists and removes the checkpoints in a storage.
import { pause, systemClock, type Clock } from '@muster/base';
import { newPrefix, type BlockStore } from './block-store.ts';
import {
  asStorageError,
  copiesIn,
  hashOf,
  isDamage,
  manifestOf,
  readObject,
  valueOf,
  writeObject,
  type Manifest,
} from './manifest.ts';

/**
 * Storages cannot list objects, so this object holds the names of all checkpoints. Its name is too long for a
 * checkpoint.
 */
const index = 'checkpoints'.padEnd(84, '-');

/** Milliseconds for which a change holds up the next one, at most. */
const maxHoldMs = 5_000;

const damaged: Manifest = { version: 2, segments: [] };

let changing: Promise<unknown> = Promise.resolve();

export interface ListedCheckpoint {
  readonly name: string;
  /** When it was taken, in milliseconds since 1970. */
  readonly at: number;
  readonly bytes: number;
  /** It cannot be restored, only replaced or removed. */
  readonly isDamaged?: true;
}

const linesOf = (list: Uint8Array | undefined): string[] =>
  Buffer.from(list ?? [])
    .toString()
    .split('\n')
    .filter((name) => name !== '');

export async function namesIn(storage: BlockStore): Promise<string[]> {
  return linesOf(await readObject(storage, index));
}

/** The names in the lists of all units, since the first list found may be outdated. */
async function allNamesIn(storage: BlockStore): Promise<Set<string>> {
  return new Set([...(await namesIn(storage)), ...(await copiesIn(storage, index)).flatMap(linesOf)]);
}

/** Runs a change after the earlier ones of this process, since two storages may be one place. One that takes long is not waited for. */
export async function serialized<T>(clock: Clock, change: () => Promise<T>): Promise<T> {
  const [before, over] = [changing, new AbortController()];
  changing = before.then(() => pause(maxHoldMs, { clock, signal: over.signal, holdsProcess: true }));
  await before;
  try {
    return await change();
  } finally {
    over.abort();
  }
}

/** Adds a name to the list, or takes it out. Another process may write at the same time, so it reads the list again. */
export async function setListed(storage: BlockStore, name: string, isListed: boolean): Promise<void> {
  for (let tries = 5; tries > 0; tries -= 1) {
    const names = await namesIn(storage);
    if (names.includes(name) === isListed) return;
    const changed = isListed ? [...names, name] : names.filter((other) => other !== name);
    if (changed.length > 0) await writeObject(storage, index, Buffer.from(changed.join('\n')));
    else await erase(storage, [index]);
  }
}

/** Lists these checkpoints again, after the unit that had the list may have been left out, or one with an old list added. */
export async function keepListed(storage: BlockStore, names: readonly string[], clock: Clock): Promise<void> {
  for (const name of names) await serialized(clock, () => setListed(storage, name, true));
}

/**
 * Like `manifestOf`, but returns an empty manifest for a listed checkpoint that is damaged. Unlisted objects may belong
 * to something else, so they still throw.
 */
export async function replaceable(storage: BlockStore, name: string): Promise<Manifest | undefined> {
  try {
    return await manifestOf(storage, name);
  } catch (error) {
    if (isDamage(error) && (await allNamesIn(storage)).has(name)) return damaged;
    throw error;
  }
}

/** For a name that only an old list may have: no unit has its manifest, and too few are away to have all copies. */
async function isRemoved(storage: BlockStore, name: string): Promise<boolean> {
  const copies = (await storage.copiesOf?.(name)) ?? [];
  if (copies.some(({ reply }) => reply.ok && reply.value !== undefined)) return false;
  return copies.filter(({ reply }) => !reply.ok).length < copies.filter(({ isKeeper }) => isKeeper).length;
}

/** The complete checkpoints of a storage, the oldest first. */
export async function listCheckpoints(storage: BlockStore): Promise<ListedCheckpoint[]> {
  const listed: ListedCheckpoint[] = [];
  const first = await namesIn(storage);
  for (const name of await allNamesIn(storage)) {
    if (!first.includes(name) && (await isRemoved(storage, name))) continue;
    const manifest = await replaceable(storage, name);
    if (manifest === damaged) listed.push({ name, at: 0, bytes: 0, isDamaged: true });
    else if (manifest !== undefined) listed.push({ name, at: manifest.at ?? 0, bytes: manifest.bytes ?? 0 });
  }
  return listed.sort((a, b) => a.at - b.at);
}

/** Removes a checkpoint. Returns whether it existed. */
export function removeCheckpoint(storage: BlockStore, name: string, clock: Clock = systemClock): Promise<boolean> {
  return serialized(clock, () => remove(storage, name));
}

/** @throws BatchError `storage` */
async function erase(storage: BlockStore, names: readonly string[]): Promise<void> {
  const replies = await storage.deleteMany(names.map((name) => ({ name }))).catch(asStorageError);
  for (const reply of replies) valueOf(reply);
}

async function remove(storage: BlockStore, name: string): Promise<boolean> {
  const manifest = await replaceable(storage, name);
  if (manifest !== undefined) {
    await erase(storage, [newPrefix()]); // Fails while a unit is away, and then the checkpoint stays whole.
    const parts: string[] = [];
    for (const [at, { hash }] of manifest.segments.entries()) {
      const part = `${manifest.prefix ?? name}.${at}`;
      // The names of version 1 may belong to another checkpoint by now.
      const bytes = manifest.prefix === undefined ? await readObject(storage, part) : undefined;
      if (manifest.prefix !== undefined || (bytes !== undefined && hashOf(bytes) === hash)) parts.push(part);
    }
    await erase(storage, parts);
    const current = await replaceable(storage, name);
    if (current !== undefined && current.prefix !== manifest.prefix) return true; // A new one has taken the name.
    await erase(storage, [name]); // Last, since no later call would find the parts without it.
  }
  await setListed(storage, name, false);
  return manifest !== undefined;
}
