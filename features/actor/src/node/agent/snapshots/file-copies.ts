// Stores the snapshots of a node's actors as files. A mark file beside each says whether it is the node's own, has
// arrived from another node, or was given away.

// oxlint-disable-next-line no-restricted-imports -- the identity of a directory
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { wallClock } from '@muster/base';
import { makeDirectory, replaceFile } from '@muster/base/files';
import type { SnapshotState } from '@muster/rexi';
import type { HoldersFile } from './holders-file.ts';
import type { Copies, Copy, Pin, Snapshot, Snapshots } from './snapshots.ts';
import { digestOf, filesById } from './snapshots.ts';

interface Mark {
  readonly state: SnapshotState;
  /** When the snapshot was taken. The file's own time would not survive a backup. */
  readonly at: number;
  /** The digest of the snapshot. If the file's digest differs, an earlier build has run the actor here since. */
  readonly digest: string;
  /** Whether other nodes may have copies. */
  readonly hasMoved: boolean;
  /** Set if the actor is pinned to this node. Other nodes may then each have an actor of the same name. */
  readonly pin?: Pin;
  /** Its actor began anew under 0.6, while the log store could not say whether it has a snapshot. */
  readonly isUnchecked?: boolean;
}

const removed = new Uint8Array(0);

/**
 * Stores snapshots in a directory, in the file format of the first release, each with a mark file. A snapshot that
 * moves away stays as a copy, for a rollback and in case its next node is lost. A mark without a file keeps such copies
 * from undoing a removal.
 */
export class FileCopies implements Snapshots, Copies {
  readonly copies: Copies = this;
  readonly file: (id: string) => Snapshot;
  readonly holders: HoldersFile | undefined;
  readonly #dir: string;
  #store: string | undefined;

  /** `store`: the identity of a directory that no other node uses. */
  constructor(dir: string, store?: string, holders?: HoldersFile) {
    this.holders = holders;
    this.#dir = dir;
    this.#store = store;
    this.file = filesById(dir);
  }

  of(name: string, pin?: Pin): Snapshot {
    const id = digestOf(name);
    const file = this.file(id);
    const aside = this.#path(id, 'aside');
    const read = async (): Promise<Uint8Array | undefined> => {
      // After a rollback, an earlier build may have written a newer one.
      if (pin === 'named' && existsSync(aside) && (await this.get(id))?.state !== 'own')
        await rename(aside, this.#path(id, 'snapshot'));
      return file.read();
    };
    const write = async (snapshot: Uint8Array | undefined): Promise<void> => {
      if (existsSync(aside)) await rm(aside, { force: true });
      await file.write(snapshot);
      const { state, at = 0, hasMoved = false, isUnchecked } = this.#markOf(id) ?? {};
      if (snapshot === undefined && !hasMoved) return rm(this.#path(id, 'mark'), { force: true });
      // The clock of its former node may be ahead.
      const copy = { bytes: snapshot ?? removed, at: Math.max(wallClock(), at + 1) };
      // A power failure may lose this mark. The snapshot is valid without one.
      const text = textOf(state === 'arrived' ? state : 'own', copy, { hasMoved, pin, isUnchecked });
      await writeFile(this.#path(id, 'mark'), text, { mode: 0o600 });
    };
    return { read, write };
  }

  async store(): Promise<string> {
    if (this.#store) return this.#store;
    const path = join(this.#dir, 'identity');
    await makeDirectory(this.#dir);
    if (!statSync(path, { throwIfNoEntry: false })?.size)
      await writeFile(path, randomUUID(), { flag: 'a', mode: 0o600 });
    // Nodes may append at the same time. The first one decides.
    return (this.#store = (await readFile(path, 'utf8')).slice(0, 36));
  }

  async ids(): Promise<string[]> {
    const files = existsSync(this.#dir) ? await readdir(this.#dir) : [];
    return [...new Set(files.flatMap((file) => /^([0-9a-f]{64})\.(?:snapshot|mark)$/.exec(file)?.[1] ?? []))];
  }

  mayHaveLeft(id: string): boolean {
    return this.#markOf(id)?.state === 'given';
  }

  isPinned(id: string): boolean {
    return this.#markOf(id)?.pin !== undefined;
  }

  /** Whether its actor's caller has named this node. */
  isNamed(id: string): boolean {
    return this.#markOf(id)?.pin === 'named';
  }

  isUnchecked(id: string): boolean {
    return this.#markOf(id)?.isUnchecked === true;
  }

  /** Keeps a snapshot that no longer counts. Resolves with its file. */
  async keep(id: string, { bytes, at }: Copy): Promise<string> {
    const path = join(this.#dir, `${id}.${at}.replaced`);
    await replaceFile(path, bytes);
    return path;
  }

  /** A file without a mark is from an earlier build, so only its next caller can tell whether it is pinned. */
  async setAside(id: string): Promise<void> {
    const bytes = this.#markOf(id) === undefined || this.isPinned(id) ? await this.file(id).read() : undefined;
    if (bytes !== undefined) await replaceFile(this.#path(id, 'aside'), bytes);
  }

  async get(id: string): Promise<Copy | undefined> {
    const [bytes = removed, mark] = [await this.file(id).read(), this.#markOf(id)];
    if (bytes === removed && mark === undefined) return undefined;
    if (mark?.digest === digestOf(bytes)) return { bytes, at: mark.at, state: mark.state };
    const { mtimeMs } = await stat(this.#path(id, bytes === removed ? 'mark' : 'snapshot'));
    return { bytes, at: Math.round(mtimeMs), state: 'own' };
  }

  async put(id: string, copy: Omit<Copy, 'state'>): Promise<void> {
    await this.file(id).write(copy.bytes.length > 0 ? copy.bytes : undefined);
    await this.mark(id, 'arrived', copy);
  }

  async mark(id: string, state: SnapshotState, copy: Omit<Copy, 'state'>): Promise<void> {
    await makeDirectory(this.#dir);
    await replaceFile(this.#path(id, 'mark'), textOf(state, copy, { hasMoved: true }));
  }

  async close(): Promise<void> {}

  /** An unreadable mark is ignored, so its snapshot stays valid. */
  #markOf(id: string): Mark | undefined {
    const path = this.#path(id, 'mark');
    try {
      return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Mark) : undefined;
    } catch {
      return undefined;
    }
  }

  #path(id: string, ending: 'snapshot' | 'mark' | 'aside'): string {
    return join(this.#dir, `${id}.${ending}`);
  }
}

function textOf(state: SnapshotState, { bytes, at }: Omit<Copy, 'state'>, more: object): string {
  return JSON.stringify({ version: 1, state, at, digest: digestOf(bytes), ...more });
}
