// The in-memory table of the objects that jobs have stored on one node, with their owners and a memory budget.

import type { Entropy } from '@muster/base';
import { LastIds } from './last-ids.ts';
import { StoreError } from '../errors.ts';
import { looksLikeObjectKey, parseObjectKey, type ObjectName } from './object-key.ts';
import { ownBytes } from '../own-bytes.ts';

/** The size of an entry besides the object's bytes, so that the number of empty objects is limited too. */
export const objectOverhead = 256;

/** Maximum number of bytes reserved per job. The reservations of all jobs are limited to a part of the free memory. */
const maxAside = 65_536;
const partAside = 1 / 16;

/** The job that created an object, and its session. */
export interface ObjectOwner {
  /** The agent's number of the job. */
  readonly job: number;
  /** The session of a coordinator with this node, unique within the agent. */
  readonly session: string;
}

export interface ObjectTableOptions {
  /** The incarnation of the node. Objects of other incarnations are lost. */
  readonly incarnation: string;
  readonly entropy: Entropy;
  /** Maximum size of all objects in bytes, each with `objectOverhead`. Default: 1 GiB. */
  readonly budget?: number;
  /** Number of remembered IDs of dropped objects, so that readers get `evicted`. Default: 16,384. */
  readonly remember?: number;
  /** The clock for the times of reads, which `lastRead` reports. */
  readonly now?: () => number;
}

/** Why an object does not exist. `missing`: unknown or forgotten. `lost`: it belongs to another incarnation. */
export type Absence = 'missing' | 'evicted' | 'lost';
/** The bytes of an object, or why there are none. */
export type Found = { readonly is: 'here'; readonly bytes: Uint8Array } | { readonly is: Absence };
/** The outcome of a drop. `foreign`: the object belongs to another session. */
export type Dropped = 'dropped' | 'foreign' | Absence;

export interface ObjectTableStats {
  readonly objects: number;
  /** Size of the objects without overhead. */
  readonly bytes: number;
  /** Number of jobs that own objects, and of sessions that own some themselves or through their jobs. */
  readonly jobs: number;
  readonly sessions: number;
  readonly budget: number;
  /** Number of objects refused for lack of memory. */
  readonly refused: number;
}

interface HeldObject {
  readonly bytes: Uint8Array;
  readonly session: string;
  /** Undefined: the session owns it. */
  job: number | undefined;
  /** IDs of the objects that its value refers to. They need no memory besides their keys in the value. */
  refersTo?: readonly string[];
  /** Infinity: nobody has read it yet. */
  readAt: number;
}

/**
 * The objects of one node and their owners. Each object has exactly one owner: its job, until a reply or row with its
 * key was sent, and then the session. It is removed when it is dropped or its owner ends. Everyone with the key may
 * read it, because IDs contain 128 random bits, but only its session may drop or adopt it.
 */
export class ObjectTable {
  readonly incarnation: string;
  readonly #entropy: Entropy;
  readonly #budget: number;
  readonly #now: () => number;
  readonly #entries = new Map<string, HeldObject>();
  readonly #ofJob = new Map<number, Set<string>>();
  readonly #ofSession = new Map<string, Set<string>>();
  /** Bytes of the objects of each session. */
  readonly #bytesOf = new Map<string, number>();
  readonly #evicted: LastIds;
  /** The reserved bytes per job, including `objectOverhead`, and their sum. */
  readonly #reservations = new Map<number, number>();
  #reservedBytes = 0;
  #bytes = 0;
  #refused = 0;

  constructor({ incarnation, entropy, budget = 2 ** 30, remember = 16_384, now = () => 0 }: ObjectTableOptions) {
    this.#now = now;
    this.incarnation = incarnation;
    this.#entropy = entropy;
    this.#budget = budget;
    this.#evicted = new LastIds(remember);
  }

  /**
   * Stores bytes, which must not change afterwards, and returns their ID.
   * @throws StoreError `full` without storing anything
   */
  put(owner: ObjectOwner, bytes: Uint8Array): string {
    this.#mustFit(bytes.length);
    const id = Buffer.from(this.#entropy.bytes(16)).toString('base64url');
    this.#add(owner, id, bytes);
    return id;
  }

  /**
   * Reserves memory for later `keep` calls of the job, until it ends. Returns the number of additional bytes: 0 if
   * other jobs have reserved too much.
   */
  setAside(job: number): number {
    const room = this.#reservations.get(job) ?? 0;
    const max = Math.floor((this.#budget - this.#used + this.#reservedBytes) * partAside);
    const more = Math.min(maxAside - room, max - this.#reservedBytes);
    if (more <= 0) return 0;
    this.#reservations.set(job, room + more);
    this.#reservedBytes += more;
    return more;
  }

  /** Stores bytes in the job's reserved memory, under a new ID from the job. @throws StoreError `bad_key` */
  keep(owner: ObjectOwner, id: string, bytes: Uint8Array): void {
    const cost = bytes.length + objectOverhead;
    const left = (this.#reservations.get(owner.job) ?? 0) - cost;
    if (left < 0 || this.#entries.has(id) || this.#evicted.has(id))
      throw new StoreError('bad_key', { key: id, detail: 'no room was set aside for it' });
    this.#reservations.set(owner.job, left);
    this.#reservedBytes -= cost;
    this.#add(owner, id, bytes);
  }

  /**
   * Records which objects the value of this one refers to, so that a receiver of the value gets them too. They may
   * belong to other nodes and stores, or may not exist.
   * @throws StoreError `bad_key`
   */
  refer(from: string, to: readonly string[]): void {
    const entry = this.#entries.get(this.#idOf(from) ?? '');
    if (entry) entry.refersTo = to.flatMap((key) => this.#idOf(key) ?? []);
  }

  /** Returns the object's bytes without copying. They remain valid for the reader even if the object is dropped. */
  read(name: ObjectName): Found {
    const entry = this.#entries.get(name.id);
    if (entry !== undefined) entry.readAt = this.#now();
    return this.find(name);
  }

  /** The time of the latest read. Infinity: an object is still unread. -Infinity: there are no objects. @internal */
  lastRead(): number {
    let last = -Infinity;
    for (const { readAt } of this.#entries.values()) last = Math.max(last, readAt);
    return last;
  }

  /** Like `read`, but does not update the time of the last read. @internal */
  find({ incarnation, id }: ObjectName): Found {
    if (incarnation !== this.incarnation) return { is: 'lost' };
    const entry = this.#entries.get(id);
    return entry ? { is: 'here', bytes: entry.bytes } : { is: this.#absence(id) };
  }

  /**
   * A reply or rows of `session` with these keys were sent. Objects of its jobs with these keys now belong to the
   * session, including those that their values refer to. Keys of other nodes, stores and sessions, and of missing
   * objects, are ignored. Returns the number of moved objects.
   * @throws StoreError `bad_key` for a string that only looks like an object key
   */
  adopt(keys: readonly string[], session: string): number {
    const ids = new Set(keys.flatMap((key) => this.#idOf(key) ?? []));
    let moved = 0;
    // The set grows during the loop.
    for (const id of ids) {
      const entry = this.#entries.get(id);
      if (entry?.job === undefined || entry.session !== session) continue;
      remove(this.#ofJob, entry.job, id);
      entry.job = undefined;
      moved += 1;
      for (const other of entry.refersTo ?? []) ids.add(other);
    }
    return moved;
  }

  /** Only works for the session that owns the object, itself or through a job. */
  drop({ incarnation, id }: ObjectName, session: string | undefined): Dropped {
    if (incarnation !== this.incarnation) return 'lost';
    const entry = this.#entries.get(id);
    if (entry === undefined) return this.#absence(id);
    if (entry.session !== session) return 'foreign';
    this.#release(id, entry);
    return 'dropped';
  }

  /** Drops the objects that the job still owns. Call it when the job cannot store any more. */
  endJob(job: number): void {
    if (this.#reservations.size + this.#ofJob.size === 0) return;
    this.#reservedBytes -= this.#reservations.get(job) ?? 0;
    this.#reservations.delete(job);
    this.#releaseAll(this.#ofJob.get(job));
  }

  /** Drops all objects of the session and its jobs. Call it when they cannot store any more. */
  endSession(session: string): void {
    this.#releaseAll(this.#ofSession.get(session));
  }

  /** Number of objects that the session owns, itself or through its jobs. */
  countOf(session: string): number {
    return this.#ofSession.get(session)?.size ?? 0;
  }

  /** The sessions that own objects, themselves or through their jobs, the largest first. */
  owners(): { readonly session: string; readonly objects: number; readonly bytes: number }[] {
    const all = Array.from(this.#ofSession, ([session, ids]) => ({
      session,
      objects: ids.size,
      bytes: this.#bytesOf.get(session) ?? 0,
    }));
    return all.sort((a, b) => b.bytes - a.bytes || b.objects - a.objects);
  }

  list(): { readonly id: string; readonly size: number; readonly session: string }[] {
    return Array.from(this.#entries, ([id, { bytes, session }]) => ({ id, size: bytes.length, session }));
  }

  stats(): ObjectTableStats {
    return {
      objects: this.#entries.size,
      bytes: this.#bytes,
      jobs: this.#ofJob.size,
      sessions: this.#ofSession.size,
      budget: this.#budget,
      refused: this.#refused,
    };
  }

  /** Used part of the budget. */
  get #used(): number {
    return this.#bytes + this.#entries.size * objectOverhead + this.#reservedBytes;
  }

  #add({ job, session }: ObjectOwner, id: string, bytes: Uint8Array): void {
    this.#entries.set(id, { bytes: ownBytes(bytes), session, job, readAt: Infinity });
    this.#bytes += bytes.length;
    this.#bytesOf.set(session, (this.#bytesOf.get(session) ?? 0) + bytes.length);
    add(this.#ofJob, job, id);
    add(this.#ofSession, session, id);
  }

  #idOf(key: string): string | undefined {
    if (!looksLikeObjectKey(key)) return undefined;
    const { incarnation, id } = parseObjectKey(key);
    return incarnation === this.incarnation ? id : undefined;
  }

  #mustFit(size: number): void {
    const used = this.#used;
    if (used + size + objectOverhead <= this.#budget) return;
    this.#refused += 1;
    throw new StoreError('full', { detail: `${size} bytes more than ${used} exceed the budget of ${this.#budget}` });
  }

  #absence(id: string): Absence {
    return this.#evicted.has(id) ? 'evicted' : 'missing';
  }

  #releaseAll(ids: Set<string> | undefined): void {
    for (const id of ids ?? []) {
      const entry = this.#entries.get(id);
      if (entry) this.#release(id, entry);
    }
  }

  #release(id: string, entry: HeldObject): void {
    this.#entries.delete(id);
    this.#bytes -= entry.bytes.length;
    remove(this.#ofSession, entry.session, id);
    if (this.#ofSession.has(entry.session))
      this.#bytesOf.set(entry.session, (this.#bytesOf.get(entry.session) ?? 0) - entry.bytes.length);
    else this.#bytesOf.delete(entry.session);
    if (entry.job !== undefined) remove(this.#ofJob, entry.job, id);
    this.#evicted.add(id);
  }
}

function add<K>(index: Map<K, Set<string>>, owner: K, id: string): void {
  const ids = index.get(owner);
  if (ids) ids.add(id);
  else index.set(owner, new Set([id]));
}

function remove<K>(index: Map<K, Set<string>>, owner: K, id: string): void {
  const ids = index.get(owner);
  if (ids?.delete(id) && ids.size === 0) index.delete(owner);
}
