// Files that a job leaves on its node's disk, for other jobs of the same parent. Other nodes read them as objects, one for each piece.
//
// They outlast the job, and go with a `kill` of its counter, which the coordinator sends when the parent ends, or with the session.
import { closeSync, mkdirSync, openSync, readSync, renameSync, statSync } from 'node:fs';
import { copyFile, link, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock, Entropy } from '@muster/rexi';
import type { Found, ObjectKey, ObjectName, PeerResolver } from '@muster/store';
import { formatObjectKey, StoreError } from '@muster/store';

const pieceBytes = 2 ** 21;

/** The id of a piece begins with its number, in this many digits. The rest is random, and names its file. */
const digits = 5;

const idOf = (name: string, piece: number): string => piece.toString(36).padStart(digits, '0') + name;

interface KeptFile {
  readonly path: string;
  readonly size: number;
  readonly session: string;
  readonly counter: number;
}

interface Keeping extends Pick<KeptFile, 'session' | 'counter'> {
  readonly folder: string;
  readonly at: Omit<ObjectKey, 'id' | 'size'>;
  /** For all files together. */
  readonly budget: number;
}

/** Tracks the files that jobs have left on this node for their siblings, and serves them in chunks. */
export class KeptFiles {
  /** When a file was last kept or read. */
  usedAt: number = -Infinity;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #files: Map<string, KeptFile> = new Map();
  #bytes = 0;

  constructor(clock: Clock, entropy: Entropy) {
    this.#clock = clock;
    this.#entropy = entropy;
  }

  get count(): number {
    return this.#files.size;
  }

  /**
   * Takes over a file and returns its key. The move is synchronous, so that no kill comes between.
   * @throws StoreError `full` or `bad_key`; the file then stays where it is.
   */
  keep(from: string, { folder, at, budget, ...owner }: Keeping): string {
    const { size } = statSync(from);
    if (this.#bytes + size > budget)
      throw new StoreError('full', { detail: `${size} bytes more than ${this.#bytes} exceed the budget of ${budget}` });
    const name = Buffer.from(this.#entropy.bytes(16)).toString('base64url').slice(digits);
    const key = formatObjectKey({ ...at, id: idOf(name, 0), size });
    const path = join(folder, Buffer.from(name).toString('hex'));
    mkdirSync(folder, { recursive: true });
    renameSync(from, path);
    this.#files.set(name, { path, size, ...owner });
    this.#bytes += size;
    this.usedAt = this.#clock.now();
    return key;
  }

  /** Reads a piece of a file. Undefined: the name is not that of a readable piece. */
  read({ id }: ObjectName): Found | undefined {
    const file = this.#files.get(id.slice(digits));
    if (file === undefined) return undefined;
    this.usedAt = this.#clock.now();
    try {
      return { is: 'here', bytes: pieceOf(file, Number.parseInt(id.slice(0, digits), 36)) };
    } catch {
      return undefined;
    }
  }

  /** Makes a file of any node appear at `to`. */
  async fetch(key: ObjectKey, to: string, peers: PeerResolver, isWanted: () => boolean): Promise<void> {
    const name = key.id.slice(digits);
    const own = this.#files.get(name);
    if (own !== undefined) return link(own.path, to).catch(() => copyFile(own.path, to));
    const file = await open(to, 'wx');
    try {
      for (let at = 0; at < key.size; at += pieceBytes) {
        if (!isWanted()) throw new StoreError('cancelled', { detail: 'its job has ended' });
        const piece = { ...key, id: idOf(name, at / pieceBytes), size: Math.min(pieceBytes, key.size - at) };
        await file.appendFile(await peers.get(formatObjectKey(piece)));
      }
    } finally {
      await file.close();
    }
  }

  /** Deletes the files of these jobs. Without `counters`, deletes all files of the session. */
  drop(session: string, counters?: readonly number[]): void {
    for (const [name, file] of this.#files) {
      if (file.session !== session || counters?.includes(file.counter) === false) continue;
      this.#files.delete(name);
      this.#bytes -= file.size;
      // If this fails, it is removed with the node's scratch directory.
      rm(file.path, { force: true }).catch(() => undefined);
    }
  }
}

function pieceOf({ path, size }: KeptFile, piece: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(Math.min(pieceBytes, size - piece * pieceBytes));
  const descriptor = openSync(path, 'r');
  try {
    if (readSync(descriptor, bytes, 0, bytes.length, piece * pieceBytes) < bytes.length)
      throw new Error('It was cut short.');
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}
