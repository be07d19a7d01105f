import type { BlockStore } from './block-store.ts';
import { hashOf, manifestOf, readObject, removeSegments, valueOf, writeObject } from './manifest.ts';

/** Storages cannot list, so one object has the names of all checkpoints. Its own is too long to be one of them. */
const index = 'checkpoints'.padEnd(84, '-');

/** Changes of this process go one after the other. */
let changing: Promise<unknown> = Promise.resolve();

export interface ListedCheckpoint {
  readonly name: string;
  /** When it was taken, in milliseconds since 1970. */
  readonly at: number;
  readonly bytes: number;
}

async function namesIn(storage: BlockStore): Promise<string[]> {
  const text = Buffer.from((await readObject(storage, index)) ?? []).toString();
  return text.split('\n').filter((name) => name !== '');
}

/** Adds a name to the list, or takes it out. Another process may write at the same time, so it looks again. */
export function setListed(storage: BlockStore, name: string, isListed: boolean): Promise<void> {
  const change = async (): Promise<void> => {
    for (let tries = 5; tries > 0; tries -= 1) {
      const names = await namesIn(storage);
      if (names.includes(name) === isListed) return;
      const changed = isListed ? [...names, name] : names.filter((other) => other !== name);
      if (changed.length > 0) await writeObject(storage, index, Buffer.from(changed.join('\n')));
      else valueOf((await storage.deleteMany([{ name: index }]))[0]);
    }
  };
  const changed = changing.then(change);
  changing = changed.catch(() => undefined);
  return changed;
}

/** The complete checkpoints of a storage, the oldest first. */
export async function listCheckpoints(storage: BlockStore): Promise<ListedCheckpoint[]> {
  const listed: ListedCheckpoint[] = [];
  for (const name of await namesIn(storage)) {
    const manifest = await manifestOf(storage, name);
    if (manifest !== undefined) listed.push({ name, at: manifest.at ?? 0, bytes: manifest.bytes ?? 0 });
  }
  return listed.sort((a, b) => a.at - b.at);
}

/** Returns whether there was one. */
export async function removeCheckpoint(storage: BlockStore, name: string): Promise<boolean> {
  const manifest = await manifestOf(storage, name);
  if (manifest !== undefined) {
    valueOf((await storage.deleteMany([{ name }]))[0]);
    await removeSegments(storage, manifest);
    for (const [at, { hash }] of manifest.prefix === undefined ? manifest.segments.entries() : []) {
      const bytes = await readObject(storage, `${name}.${at}`);
      if (bytes !== undefined && hashOf(bytes) === hash) await storage.deleteMany([{ name: `${name}.${at}` }]);
    }
  }
  await setListed(storage, name, false);
  return manifest !== undefined;
}
