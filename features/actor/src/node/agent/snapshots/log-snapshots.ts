// Stores the snapshots of plain actors in the shared log store, in one log per actor, with a copy in the node's files.

import { ClusterError, wallClock } from '@muster/base';
import type { LogStore } from '@muster/log';
import type { SnapshotState } from '@muster/rexi';
import { withLog } from '../journal/whole-log.ts';
import { KeyedMutex } from '../keyed-mutex.ts';
import type { FileCopies } from './file-copies.ts';
import { pinnedName } from './pinned.ts';
import type { Copies, Copy, Pin, Snapshot, Snapshots } from './snapshots.ts';
import { digestOf } from './snapshots.ts';

/** Each entry begins with the version (1 byte), the time of its snapshot (6), that one's size (4), and its own offset in it (4). */
const headerBytes = 15;
export const snapshotLog = (id: string): string => `/snapshot/${id}`;

const fieldOf = (entry: Uint8Array, at: number): number => Buffer.from(entry.subarray(at, at + 4)).readUInt32BE();
export const beginsSnapshot = (entry: Uint8Array): boolean => fieldOf(entry, 11) === 0;
export const endsSnapshot = (entry: Uint8Array): boolean =>
  fieldOf(entry, 11) + entry.length - headerBytes === fieldOf(entry, 7);

interface LogSnapshotsOptions {
  /** The name of this node, by which the snapshots of its pinned actors are stored. */
  readonly node?: string;
  readonly onReplaced?: (file: string) => void;
}

/**
 * Snapshots in the log store that all nodes share, so they need no setting and no permission of their own. The node's
 * files stay in use for earlier builds: each snapshot is also written there, and a snapshot that such a build has left
 * there is copied to the store.
 */
export class LogSnapshots implements Snapshots, Copies {
  readonly copies: Copies = this;
  readonly separatesPins = true;
  readonly #open: () => Promise<LogStore>;
  readonly #files: FileCopies;
  readonly #locks: KeyedMutex = new KeyedMutex();
  readonly #options: LogSnapshotsOptions;

  constructor(open: () => Promise<LogStore>, files: FileCopies, options: LogSnapshotsOptions = {}) {
    this.#open = open;
    this.#files = files;
    this.#options = options;
  }

  of(name: string, pin?: Pin): Snapshot {
    const id = digestOf(name);
    let exists = true;
    return {
      read: async () => {
        const copy = (pin === 'named' ? await this.#readPinned(name) : undefined) ?? (await this.get(id));
        exists = Boolean(copy?.bytes.length);
        return exists ? copy?.bytes : undefined;
      },
      write: async (bytes = new Uint8Array(0)) => {
        exists ||= bytes.length > 0;
        if (exists) await (pin === 'named' ? this.#writePinned(name, bytes) : this.put(id, { bytes, at: wallClock() }));
      },
    };
  }

  async store(): Promise<string> {
    return 'logs';
  }

  /** Brings the files into the store, so that none has to move. */
  async ids(): Promise<string[]> {
    const ids = await this.#files.ids();
    const bring = async (id: string): Promise<unknown> =>
      this.#files.isNamed(id) ? this.#getPinned(id) : (await this.#files.get(id))?.state === 'given' || this.get(id);
    while (ids.length > 0) await Promise.all(ids.splice(0, 32).map(bring));
    return [];
  }

  mayHaveLeft(): boolean {
    return false;
  }

  get(id: string): Promise<Copy | undefined> {
    return this.#locks.take(id, async () => {
      const [file, { copy, end }] = await Promise.all([this.#files.get(id), this.#read(id)]);
      if (file === undefined || file.state === 'given' || this.#files.isNamed(id)) return copy ?? file;
      // A file that was never in the store may have another history, so the one that loses is kept.
      const isRival = copy !== undefined && copy.bytes.length > 0 && !this.#files.mayHaveLeft(id);
      const isBlind = isRival && this.#files.isUnchecked(id);
      const isNewer = !isBlind && file.at > (copy?.at ?? -Infinity);
      if (isBlind || (isRival && isNewer)) {
        const kept = await this.#files.keep(id, isNewer ? copy : file);
        this.#options.onReplaced?.(kept);
      }
      if (isNewer) await this.#append(id, file, end);
      if (isBlind) await this.#files.put(id, copy);
      await this.#files.mark(id, 'given', isBlind ? copy : file);
      return isNewer ? { ...file, state: 'shared' } : copy;
    });
  }

  /** The file comes first, so it has the snapshot while the store is away. */
  put(id: string, copy: Omit<Copy, 'state'>): Promise<void> {
    return this.#locks.take(id, async () => {
      await this.#files.file(id).write(copy.bytes.length > 0 ? copy.bytes : undefined);
      await this.#append(id, copy);
      await this.#files.mark(id, 'given', copy);
    });
  }

  /** Nothing leaves the store. A file that becomes valid again is copied to the store with the next `get`. */
  async mark(id: string, state: SnapshotState, copy: Omit<Copy, 'state'>): Promise<void> {
    if (state === 'own') await this.#locks.take(id, () => this.#files.mark(id, state, copy));
  }

  async close(): Promise<void> {}

  #pinnedId(id: string): string {
    return digestOf(pinnedName(id, this.#options.node ?? ''));
  }

  async #readPinned(name: string): Promise<Copy | undefined> {
    // This read restores the file if it was set aside for another actor's snapshot.
    await this.#files.of(name, 'named').read();
    return this.#getPinned(digestOf(name));
  }

  /** Undefined: it has none under its own key, and none in this node's files. */
  #getPinned(id: string): Promise<Copy | undefined> {
    return this.#locks.take(id, async () => {
      const [file, { copy, end }] = await Promise.all([this.#files.get(id), this.#read(this.#pinnedId(id))]);
      if (file?.state !== 'own' || (copy !== undefined && !(this.#files.isNamed(id) && file.at > copy.at))) return copy;
      await this.#append(this.#pinnedId(id), file, end);
      return file;
    });
  }

  /** The file keeps its plain name, under which 0.6 looks for it. */
  #writePinned(name: string, bytes: Uint8Array): Promise<void> {
    const id = digestOf(name);
    return this.#locks.take(id, async () => {
      await this.#files.of(name, 'named').write(bytes.length > 0 ? bytes : undefined);
      await this.#append(this.#pinnedId(id), { bytes, at: wallClock() });
    });
  }

  /** The last complete snapshot. */
  async #read(id: string): Promise<{ copy: Copy | undefined; end: number }> {
    return withLog(await this.#open(), snapshotLog(id), async (log) => {
      let copy: Copy | undefined;
      let [parts, end] = [[] as Uint8Array[], 0];
      for await (const { value, position } of log.read()) {
        const entry = Buffer.from(value);
        if (entry[0] !== 1)
          throw new ClusterError('version_mismatch', `The snapshot has version ${entry[0]}. Upgrade this node.`);
        const at = entry.readUIntBE(1, 6);
        if (beginsSnapshot(entry)) parts = [];
        parts.push(entry.subarray(headerBytes));
        if (endsSnapshot(entry)) copy = { bytes: Buffer.concat(parts), at, state: 'shared' };
        end = position;
      }
      return { copy, end };
    });
  }

  /** Each entry names the one before it, so those of two writers do not mix. */
  async #append(id: string, { bytes, at }: Omit<Copy, 'state'>, behind?: number): Promise<void> {
    const store = await this.#open();
    const step = Math.min(store.maxBytes - 4, 2 ** 20) - headerBytes;
    await withLog(store, snapshotLog(id), async (log) => {
      const before = behind ?? (await log.end());
      for (let offset = 0, after = before; offset === 0 || offset < bytes.length; offset += step) {
        const header = Buffer.alloc(headerBytes, 1);
        header.writeUIntBE(Math.round(at), 1, 6);
        header.writeUInt32BE(bytes.length, 7);
        header.writeUInt32BE(offset, 11);
        after = await log.append([Buffer.concat([header, bytes.subarray(offset, offset + step)])], { after });
      }
      if (before > 0) await log.trim(before);
    });
  }
}
