// Writes and reads the snapshots of one actor for the agent, in order, and retries a failed write.

import { messageOf, pause } from '@muster/base';
import { ClusterError, ValueCodec } from '@muster/rexi';
import { maxFrameBytes } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';
import type { Pin, Snapshot } from './snapshots.ts';

/** A snapshot may be larger than a value. The executor that took it has checked its size. */
const codec = new ValueCodec({ limits: { bytes: maxFrameBytes } });

/** Delays in ms before repeated attempts to store the last snapshot of an activation. */
const retryDelaysMs = [50, 200, 800, 2_000];

export interface KeepingOptions extends Pick<ActorsOptions, 'snapshots' | 'note' | 'clock'> {
  /** The actor as `index/shard-7`. */
  readonly name: string;
  readonly key: string;
  readonly pin?: Pin | undefined;
}

/** Stores the snapshots of one actor. They are written one after the other, and read after the last write. */
export class SnapshotWriter {
  readonly #options: KeepingOptions;
  #opened: Snapshot | undefined;
  #writing: Promise<unknown> = Promise.resolve();
  /** Writes that run or wait. */
  #writes = 0;
  /** The newest snapshot, while the previous one is being written. */
  #next: Uint8Array | undefined;
  /** The newest snapshot, if it could not be written. */
  #failedSnapshot: Uint8Array | undefined;

  constructor(options: KeepingOptions) {
    this.#options = options;
  }

  /** Opened on first use, since most actors never need it, and it takes 1.5 KB. */
  get #snapshot(): Snapshot {
    const { snapshots, name, pin } = this.#options;
    return (this.#opened ??= snapshots.of(name, pin));
  }

  /**
   * An activation has ended, and the next one may start at another node. So a failed write is repeated for some
   * seconds.
   */
  async flush(): Promise<void> {
    await this.#writing;
    for (const ms of retryDelaysMs) if (this.hasFailed) await this.retry(ms);
  }

  /** Whether only this object has the newest snapshot. */
  get hasFailed(): boolean {
    return this.#failedSnapshot !== undefined;
  }

  /** Whether the store lacks the newest snapshot. */
  get isBehind(): boolean {
    return this.#writes > 0 || this.hasFailed;
  }

  /** Repeats a failed write after a pause. */
  async retry(ms: number): Promise<void> {
    await pause(ms, { clock: this.#options.clock });
    if (this.#failedSnapshot !== undefined) this.store(this.#failedSnapshot);
    await this.#writing;
  }

  /**
   * The arguments of `init`, or of `restore` if the kind has snapshots. `beginsAnew` is called if there is none, and may refuse.
   * @throws ClusterError `unavailable` if the snapshot cannot be read, because a start without it would lose the state
   */
  async args(keeps: boolean, beginsAnew?: () => Promise<void>): Promise<Uint8Array> {
    const { key } = this.#options;
    if (!keeps) return codec.pack({ key, timers: true });
    const snapshot = await this.#newest().catch((cause: unknown) => {
      throw new ClusterError('unavailable', `its snapshot cannot be read: ${messageOf(cause)}`, { cause });
    });
    if (snapshot === undefined) await beginsAnew?.();
    return codec.pack({ key, snapshot, checks: true, timers: true });
  }

  /** @throws errors of the store */
  async exists(): Promise<boolean> {
    return (await this.#newest()) !== undefined;
  }

  async #newest(): Promise<Uint8Array | undefined> {
    await this.#writing;
    if (this.#failedSnapshot === undefined) return this.#snapshot.read();
    return this.#failedSnapshot.length > 0 ? this.#failedSnapshot : undefined;
  }

  /**
   * Stores a snapshot. If that fails, the previous one remains, and the next one replaces both. While one is being
   * written, only the newest waits. Empty: removes the snapshot.
   */
  store(snapshot: Uint8Array): void {
    const isPlanned = this.#next !== undefined;
    this.#next = snapshot;
    if (isPlanned) return;
    this.#writes += 1;
    this.#writing = this.#writing.then(() => this.#write());
  }

  async #write(): Promise<void> {
    const { name, note } = this.#options;
    const snapshot = this.#next;
    this.#next = undefined;
    this.#failedSnapshot = undefined;
    try {
      await this.#snapshot.write(snapshot?.length === 0 ? undefined : snapshot);
    } catch (error) {
      this.#failedSnapshot = snapshot;
      note('snapshot-lost', { actor: name, cause: messageOf(error) });
    }
    this.#writes -= 1;
  }
}
