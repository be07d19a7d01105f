// oxlint-disable-next-line no-restricted-imports -- the identity of a directory
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir, readFile, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory, replaceFile } from '@muster/base/files';
import type { SnapshotState } from '@muster/rexi';
import type { Copies, Copy, Snapshot, Snapshots } from './snapshots.ts';
import { digestOf, filesById } from './snapshots.ts';

interface Mark {
  readonly state: SnapshotState;
  /** Of a snapshot that has left. If the file has changed since, an earlier build has run the actor here. */
  readonly digest?: string;
}

const removed = new Uint8Array(0);

/**
 * Snapshots in a directory, in the files of the first release. One that has ever moved has a mark beside it. One that leaves stays as a
 * copy, for a rollback and for the loss of its next node. A mark without a file keeps such copies from undoing a removal.
 */
export class FileCopies implements Snapshots, Copies {
  readonly copies: Copies = this;
  readonly file: (id: string) => Snapshot;
  readonly #dir: string;
  #store: string | undefined;

  /** `store`: the identity of a directory that no other node uses. */
  constructor(dir: string, store?: string) {
    this.#dir = dir;
    this.#store = store;
    this.file = filesById(dir);
  }

  of(name: string): Snapshot {
    const id = digestOf(name);
    const file = this.file(id);
    const write = async (snapshot: Uint8Array | undefined): Promise<void> => {
      await file.write(snapshot);
      // The time of the mark becomes that of the removal.
      if (snapshot === undefined && this.#markOf(id) !== undefined) await this.mark(id, 'arrived');
    };
    return { read: () => file.read(), write };
  }

  async store(): Promise<string> {
    if (this.#store) return this.#store;
    const path = join(this.#dir, 'identity');
    await makeDirectory(this.#dir);
    if (!statSync(path, { throwIfNoEntry: false })?.size) await writeFile(path, randomUUID(), { flag: 'a', mode: 0o600 });
    // Nodes may append at the same time. The first one decides.
    return (this.#store = (await readFile(path, 'utf8')).slice(0, 36));
  }

  async ids(): Promise<string[]> {
    const files = existsSync(this.#dir) ? await readdir(this.#dir) : [];
    return [...new Set(files.flatMap((file) => /^([0-9a-f]{64})\.(?:snapshot|moved)$/.exec(file)?.[1] ?? []))];
  }

  mayHaveLeft(id: string): boolean {
    return this.#markOf(id)?.state === 'given';
  }

  async get(id: string): Promise<Copy | undefined> {
    const [bytes = removed, mark] = [await this.file(id).read(), this.#markOf(id)];
    if (bytes === removed && mark === undefined) return undefined;
    const { mtimeMs } = await stat(this.#path(id, bytes === removed ? 'moved' : 'snapshot'));
    const isOwn = mark === undefined || (mark.state === 'given' && mark.digest !== digestOf(bytes));
    return { bytes, at: Math.round(mtimeMs), state: isOwn ? 'own' : mark.state };
  }

  async put(id: string, { bytes, at }: Omit<Copy, 'state'>): Promise<void> {
    await this.file(id).write(bytes.length > 0 ? bytes : undefined);
    await this.mark(id, 'arrived');
    await utimes(this.#path(id, bytes.length > 0 ? 'snapshot' : 'moved'), at / 1_000, at / 1_000);
  }

  async mark(id: string, state: SnapshotState, bytes?: Uint8Array): Promise<void> {
    await makeDirectory(this.#dir);
    await replaceFile(this.#path(id, 'moved'), JSON.stringify({ version: 1, state, digest: bytes && digestOf(bytes) }));
  }

  async close(): Promise<void> {}

  /** A mark that cannot be read counts as none, so its snapshot counts. */
  #markOf(id: string): Mark | undefined {
    const path = this.#path(id, 'moved');
    try {
      return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Mark) : undefined;
    } catch {
      return undefined;
    }
  }

  #path(id: string, ending: 'snapshot' | 'moved'): string {
    return join(this.#dir, `${id}.${ending}`);
  }
}
