// oxlint-disable-next-line no-restricted-imports -- names of temporary files
import { createHash, randomUUID } from 'node:crypto';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { flush, makeDirectory, replaceFile, whenFree } from '@muster/base/files';
import type { SnapshotState } from '@muster/rexi';
import { ClusterError, storedVersion } from '@muster/rexi';
import { ByteCache } from '@muster/store';
import type { HoldersFile } from './holders-file.ts';

// The interfaces of a node's snapshot stores, with the simple stores in memory and in files. A snapshot passes through:
//
//   SnapshotWriter     writes the snapshots of one actor in order, and repeats a failed write (snapshot-writer.ts)
//   Snapshots          is a node's store: `memorySnapshots`, `FileCopies`, `LogSnapshots` or `StoreSnapshots`
//   SnapshotCommands   gives it to a coordinator, which carries it to another node

/**
 * The latest snapshot of one actor. Only one activation of the actor uses it at a time: it reads first, and then writes
 * one after the other.
 */
export interface Snapshot {
  /** Undefined: there is none. */
  read(): Promise<Uint8Array | undefined>;
  /** Replaces the previous snapshot completely. Undefined: removes it. If this fails, the previous one remains. */
  write(snapshot: Uint8Array | undefined): Promise<void>;
}

/** Why a snapshot stays on its node: its caller has named the node. Only stored marks say `possible`: the caller did not tell. */
export type Pin = 'named' | 'possible';

/** Stores the snapshots of actors. */
export interface Snapshots {
  /** The snapshot of the actor with this name (`index/shard-7`). */
  of(name: string, pin?: Pin): Snapshot;
  /** Absent: they do not move between nodes. */
  readonly copies?: Copies;
  /** Whether a pinned and an unpinned actor of the same name have separate snapshots. */
  readonly separatesPins?: boolean;
  close(): Promise<void>;
}

/** A snapshot as one node has it. Empty `bytes`: its actor has removed it. */
export interface Copy {
  readonly bytes: Uint8Array;
  readonly at: number;
  readonly state: SnapshotState;
}

/** The snapshots of a node by the digests of their actors' names, since files have no other name. */
export interface Copies {
  /** Absent: other nodes may share them, or no service can leave a node out. */
  readonly holders?: HoldersFile | undefined;
  /** The store's identity, the same on all nodes that share it. It begins with `node ` if no other node can. */
  store(): Promise<string>;
  /** The snapshots that may have to move before the node ends. */
  ids(): Promise<string[]>;
  mayHaveLeft(id: string): boolean;
  isPinned?(id: string): boolean;
  /**
   * Keeps a copy of a snapshot that is about to leave or to be replaced, for an actor that may be pinned to this node.
   */
  setAside?(id: string): Promise<void>;
  get(id: string): Promise<Copy | undefined>;
  put(id: string, copy: Omit<Copy, 'state'>): Promise<void>;
  mark(id: string, state: SnapshotState, copy: Omit<Copy, 'state'>): Promise<void>;
}

export function digestOf(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/**
 * Checks the version. Snapshots of version 1 are packed values without a header. Later versions start with one.
 * @throws ClusterError `version_mismatch` for a later version
 */
export function refuseNewer(snapshot: Uint8Array | undefined): void {
  const version = storedVersion(snapshot ?? new Uint8Array(0));
  if (version === 0) return;
  const text = `The snapshot has version ${version}, written by a later version of muster; this node supports version 1. Upgrade this node.`;
  throw new ClusterError('version_mismatch', text);
}

/** Keeps snapshots in memory: the most recently used ones, up to 64 MiB. */
export function memorySnapshots(): Snapshots {
  const kept = new ByteCache();
  return {
    of: (name) => ({
      read: () => Promise.resolve(kept.get(name)),
      write: (snapshot) => Promise.resolve(snapshot === undefined ? kept.delete(name) : kept.set(name, snapshot)),
    }),
    close: () => Promise.resolve(),
  };
}

/**
 * Stores one file per actor. If nodes share the directory, actors can continue at another node. A file is replaced as a
 * whole, so that an interrupted write or a power failure leaves the previous one.
 */
export function filesById(dir: string): (id: string) => Snapshot {
  let cleanUp: Promise<void> | undefined;
  const removeStaleOnce = (newest: string): Promise<void> =>
    (cleanUp ??= removeStale(dir, newest).catch(() => undefined));
  return (id) => fileSnapshot(dir, join(dir, `${id}.snapshot`), removeStaleOnce);
}

/** Maximum duration of a write in ms: an hour. */
const maxWriteMs = 3_600_000;

/**
 * Removes temporary files of nodes that died while writing. Others may be writing now, so only old files are removed,
 * according to the clock of the file system: `newest` was just written.
 */
async function removeStale(dir: string, newest: string): Promise<void> {
  const { mtimeMs: now } = await stat(newest);
  for (const file of await readdir(dir)) {
    if (!/^[0-9a-f]{64}\.snapshot\.[0-9a-f-]{36}$/.test(file)) continue;
    const path = join(dir, file);
    const { mtimeMs = now } = (await stat(path).catch(() => undefined)) ?? {};
    if (now - mtimeMs > maxWriteMs) await rm(path, { force: true });
  }
}

/** `written` is called after each write. */
function fileSnapshot(dir: string, path: string, written: (path: string) => Promise<void>): Snapshot {
  return {
    async read() {
      try {
        const snapshot = await whenFree(() => readFile(path));
        refuseNewer(snapshot);
        return snapshot;
      } catch (error) {
        if ((error as { readonly code?: unknown }).code === 'ENOENT') return undefined;
        throw error;
      }
    },
    async write(snapshot) {
      if (snapshot === undefined) return remove(dir, path);
      await makeDirectory(dir);
      await replaceFile(path, snapshot, `${path}.${randomUUID()}`);
      await written(path);
    },
  };
}

async function remove(dir: string, path: string): Promise<void> {
  try {
    await whenFree(() => rm(path));
    await flush(dir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
