// The state of an object server, without any I/O. `CallHandler` drives it.
// Its methods store objects and futures, manage owners and borrows (entry.ts), and manage leases (leases.ts).
// `Deadlines` holds the expiry times, and `MemoryEvictor` decides what to remove when memory is full.

import { StoreError } from '../errors.ts';
import { LastIds } from '../objects/last-ids.ts';
import { ownHeld, type Held } from '../objects/pieces.ts';
import { Deadlines } from './deadlines.ts';
import { checkMayChange, checkOwner, checkUnborrowed, lend, unlent } from './entry.ts';
import type { Content, KeptObject, Settled, Waiter } from './entry.ts';
import { Leases } from './leases.ts';
import { entryCost, MemoryEvictor, type MemoryEvictorOptions } from './memory-evictor.ts';

export interface ObjectServerCoreOptions extends MemoryEvictorOptions {
  /** Number of remembered ids of removed objects, so that their readers get `evicted`. Default 16,384. */
  readonly remember?: number;
  /** Called to delete a spilled object from the disk. */
  readonly unspill?: (key: string) => void;
}

/** The options with which an object is put. */
export interface Terms {
  /**
   * The owner's token, needed to drop, lend, move or change the object. Without an owner, anyone with the key can evict
   * it.
   */
  readonly owner?: string | undefined;
  /** The object is removed unless the owner renews within this many ms. Default: it stays until the owner drops it. */
  readonly ownerMs?: number | undefined;
  /** The lease with which the object is removed. */
  readonly lease?: string | undefined;
}

/** Memory that is reserved for an arriving object. */
export interface Reserved {
  /** Ends the reservation, because the upload was cancelled or the object now uses the memory. */
  release(): void;
}

export interface ObjectServerCoreStats {
  readonly objects: number;
  /** Number of objects with an owner. */
  readonly owned: number;
  readonly borrows: number;
  readonly leases: number;
  /** Number of unsettled futures, and of the clients that wait for them. */
  readonly pending: number;
  readonly waiters: number;
  /** Used bytes, including the overhead of entries. */
  readonly used: number;
  readonly budget: number;
}

type Due =
  | { readonly is: 'owner'; readonly id: string; readonly token: string }
  | { readonly is: 'borrow'; readonly id: string; readonly token: string }
  | { readonly is: 'lease'; readonly lease: string };

/**
 * The object server's pure state machine: objects and futures, their owners and borrowers, and when they expire. It gets the time
 * as an argument, and answers synchronously. Clients create ids and tokens, 128 random bits each. So a call without an answer can
 * be undone, and knowing an id grants read access.
 */
export class ObjectServerCore {
  readonly #entries = new Map<string, KeptObject>();
  readonly #leases = new Leases();
  readonly #due = new Deadlines<Due>((what, at) => this.#isCurrent(what, at));
  readonly #evictor: MemoryEvictor;
  readonly #unspill: (key: string) => void;
  readonly #removedIds: LastIds;

  /** @throws ClusterError `bad_options` */
  constructor({ remember = 16_384, unspill = () => {}, ...room }: ObjectServerCoreOptions) {
    this.#evictor = new MemoryEvictor(room);
    this.#removedIds = new LastIds(remember);
    this.#unspill = unspill;
  }

  /** When `expire` has to be called next. */
  get next(): number | undefined {
    return this.#due.next;
  }

  /** Number of stored deadlines, including outdated ones that were not swept yet. */
  get times(): number {
    return this.#due.size;
  }

  /** Whether `size` bytes fit without evicting anything. */
  fits(size: number): boolean {
    return this.#evictor.used + size + entryCost <= this.#evictor.budget;
  }

  /** The bytes that would still be missing for `size` if all evictable objects were removed. 0 or less: none. */
  lack(size: number): number {
    return this.#evictor.lack(size + entryCost);
  }

  /**
   * The objects that must be removed before `size` bytes fit. They are spilled, or evicted by `put` itself if that is the policy.
   * @throws StoreError `full`
   */
  victims(size: number): readonly string[] {
    return this.#evictor.victims(size + entryCost);
  }

  /**
   * Reserves memory for an arriving object. Release it once.
   * @throws StoreError `full`
   */
  reserve(size: number): Reserved {
    const cost = size + entryCost;
    this.#evictFor(size);
    this.#evictor.take(cost);
    return { release: () => this.#evictor.give(cost) };
  }

  /** Stores an object. @throws StoreError `full`, `settled` for an id that is taken, `evicted` for an ended lease. */
  put(id: string, bytes: Held, terms: Terms, now: number): void {
    if (this.#entries.get(id)?.content.is === 'pending') return this.fulfil(id, bytes);
    this.#add(id, { is: 'bytes', bytes: ownHeld(bytes) }, bytes.length, terms, now);
  }

  /** Creates a future: an id whose object is stored later. @throws StoreError as `put` does. */
  promise(id: string, terms: Terms, now: number): void {
    this.#add(id, { is: 'pending', waiters: new Set() }, 0, terms, now);
  }

  /** Gives a future its object, once. @throws StoreError `settled`, `full`, `missing` or `evicted` */
  fulfil(id: string, bytes: Held): void {
    const entry = this.#pending(id);
    this.#evictFor(bytes.length);
    this.#settle(entry, { is: 'bytes', bytes: ownHeld(bytes) }, bytes.length, { ok: true });
  }

  /** Rejects a future with a reason. @throws StoreError `settled`, `missing` or `evicted` */
  reject(id: string, reason: string): void {
    const entry = this.#pending(id);
    this.#settle(entry, { is: 'rejected', reason }, 0, { ok: false, error: rejected(reason) });
  }

  /**
   * Calls `waiter` once, when the future is settled or removed, or at once if it is already settled. Returns a function
   * that cancels the wait.
   * @throws StoreError `missing` or `evicted`
   */
  wait(id: string, waiter: Waiter): () => void {
    const { content } = this.#entry(id);
    if (content.is === 'pending') {
      content.waiters.add(waiter);
      return () => void content.waiters.delete(waiter);
    }
    waiter(content.is === 'rejected' ? { ok: false, error: rejected(content.reason) } : { ok: true });
    return () => {};
  }

  /**
   * The bytes themselves, not a copy, or where they were spilled to.
   * @throws StoreError `missing`, `evicted`, `pending` for a future that is not settled, or `rejected`.
   */
  read(id: string): Extract<Content, { is: 'bytes' | 'spilled' }> {
    const { content } = this.#entry(id);
    if (content.is === 'pending') throw new StoreError('pending');
    if (content.is === 'rejected') throw rejected(content.reason);
    this.#evictor.touch(id);
    return content;
  }

  /** The bytes of an object that has them in memory. */
  held(id: string): Held | undefined {
    const content = this.#entries.get(id)?.content;
    return content?.is === 'bytes' ? content.bytes : undefined;
  }

  /** The size of an object in bytes. Undefined for a missing object, or a future without a value. */
  size(id: string): number | undefined {
    const entry = this.#entries.get(id);
    return entry && hasBytes(entry) ? entry.size : undefined;
  }

  /** Removes an object without an owner. A missing object is no error. @throws StoreError `not_owner` */
  evict(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    if (entry.owner || entry.doomed) throw new StoreError('not_owner', { detail: 'it has an owner' });
    this.#remove(entry);
  }

  /** Removes an owner's object. A missing object is no error. @throws StoreError `not_owner` or `borrowed` */
  drop(id: string, token: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    checkOwner(entry, token);
    checkUnborrowed(entry);
    this.#remove(entry);
  }

  /**
   * Sets the owner of an object that has none.
   * @throws StoreError `not_owner` if it has an owner, `missing` or `evicted`
   */
  own(id: string, token: string, ms: number | undefined, now: number): void {
    const entry = this.#entry(id);
    if (entry.owner || entry.doomed) throw new StoreError('not_owner', { detail: 'it has an owner already' });
    this.#setOwner(entry, token, ms, now);
  }

  /** Gives up the ownership of an object. @throws StoreError `not_owner`, `borrowed`, `missing` or `evicted` */
  release(id: string, token: string): void {
    const entry = this.#ownedBy(id, token);
    checkUnborrowed(entry);
    entry.owner = undefined;
    this.#updateEvictable(entry);
  }

  /**
   * Transfers the ownership to the token `to`. With `ms`, the new owner must renew within that time, so the object does
   * not leak if the new owner never learns of it.
   * @throws StoreError `not_owner`, `borrowed`, `missing` or `evicted`
   */
  move(id: string, token: string, to: string, ms: number | undefined, now: number): void {
    const entry = this.#ownedBy(id, token);
    checkUnborrowed(entry);
    this.#setOwner(entry, to, ms, now);
  }

  /**
   * Lends an object for `ms`, to many readers or to one mutable borrower.
   * @throws StoreError `not_owner`, `borrowed`, `full`, `missing` or `evicted`
   */
  borrow(
    id: string,
    token: string,
    borrower: string,
    { mutable, ms }: { mutable: boolean; ms: number },
    now: number,
  ): void {
    lend(this.#ownedBy(id, token), borrower, { mutable, until: now + ms });
    this.#due.add(now + ms, { is: 'borrow', id, token: borrower });
  }

  /** Ends a borrow. An expired borrow is no error. */
  giveBack(id: string, token: string): void {
    const entry = this.#entries.get(id);
    if (!entry?.borrows.delete(token)) return;
    if (entry.doomed && entry.borrows.size === 0) this.#remove(entry);
  }

  /**
   * Extends the hold of an owner or borrower to `ms` from now. Without `ms`, an owner holds the object indefinitely,
   * and a borrow keeps its expiry.
   * @throws StoreError `not_owner` for a token that is void, `missing` or `evicted`
   */
  renew(id: string, token: string, ms: number | undefined, now: number): void {
    const entry = this.#entry(id);
    const borrow = entry.borrows.get(token);
    if (borrow === undefined) {
      checkOwner(entry, token);
      return this.#setOwner(entry, token, ms, now);
    }
    if (ms === undefined) return;
    borrow.until = now + ms;
    this.#due.add(borrow.until, { is: 'borrow', id, token });
  }

  /** Replaces the bytes, for the owner or a mutable borrower. @throws StoreError `not_owner`, `borrowed`, `full`, … */
  update(id: string, token: string, bytes: Held): void {
    const entry = this.#entry(id);
    checkMayChange(entry, token);
    if (!hasBytes(entry)) throw new StoreError('pending');
    this.#evictFor(bytes.length);
    if (this.#entries.get(id) !== entry) throw new StoreError('full', { detail: 'it had to make room for itself' });
    this.#fill(entry, { is: 'bytes', bytes: ownHeld(bytes) }, bytes.length);
  }

  /** @throws StoreError `settled` or `full` */
  lease(lease: string, ms: number, now: number): void {
    this.#leases.create(lease, now + ms);
    this.#due.add(now + ms, { is: 'lease', lease });
  }

  /** Lets the lease end `ms` from now, which can also shorten it. @throws StoreError `evicted` if it has ended */
  extend(lease: string, ms: number, now: number): void {
    this.#leases.extend(lease, now + ms);
    this.#due.add(now + ms, { is: 'lease', lease });
  }

  /**
   * Attaches an object to a lease. It is removed with the lease, unless it has an owner then.
   * @throws StoreError `missing` or `evicted`, also of the lease
   */
  attach(lease: string, id: string): void {
    const entry = this.#entry(id);
    this.#leases.attach(lease, id);
    if (entry.lease !== undefined && entry.lease !== lease) this.#leases.detach(entry.lease, id);
    entry.lease = lease;
    this.#updateEvictable(entry);
  }

  /** Ends a lease and removes its objects. An expired lease is no error. */
  end(lease: string): void {
    for (const id of this.#leases.end(lease)) {
      const entry = this.#entries.get(id);
      if (entry?.lease !== lease) continue;
      entry.lease = undefined;
      if (entry.owner === undefined && !entry.doomed) this.#remove(entry);
    }
  }

  /**
   * Records that the bytes are now on disk under `key`. Returns false if the object was removed or updated meanwhile;
   * the caller then deletes the spilled copy.
   */
  spilled(id: string, bytes: Held, key: string): boolean {
    const entry = this.#entries.get(id);
    if (entry?.content.is !== 'bytes' || entry.content.bytes !== bytes) return false;
    this.#evictor.give(entry.size);
    entry.content = { is: 'spilled', key };
    this.#evictor.busy(id);
    return true;
  }

  /** Ends all ownerships, borrows and leases that have expired by `now`. */
  expire(now: number): void {
    for (let due = this.#due.take(now); due !== undefined; due = this.#due.take(now)) this.#expireOne(due, now);
  }

  /** Rejects all waiters and removes all objects, also from the disk, since they could never be read again. */
  clear(error: StoreError): void {
    for (const entry of this.#entries.values()) {
      tellWaiters(entry, { ok: false, error });
      if (entry.content.is === 'spilled') this.#unspill(entry.content.key);
    }
    this.#entries.clear();
  }

  stats(): ObjectServerCoreStats {
    const entries = [...this.#entries.values()];
    const pending = entries.flatMap(({ content }) => (content.is === 'pending' ? [content.waiters.size] : []));
    return {
      objects: entries.length - pending.length,
      owned: entries.filter(({ owner }) => owner !== undefined).length,
      borrows: entries.reduce((sum, { borrows }) => sum + borrows.size, 0),
      leases: this.#leases.size,
      pending: pending.length,
      waiters: pending.reduce((sum, count) => sum + count, 0),
      used: this.#evictor.used,
      budget: this.#evictor.budget,
    };
  }

  #add(id: string, content: Content, size: number, { owner, ownerMs, lease }: Terms, now: number): void {
    if (this.#entries.has(id)) throw new StoreError('settled', { detail: 'its id is taken' });
    if (lease !== undefined) this.#leases.check(lease);
    this.#evictFor(size);
    const entry: KeptObject = { id, content, size, owner: undefined, borrows: unlent, lease, doomed: false };
    this.#entries.set(id, entry);
    this.#evictor.take(size + entryCost);
    if (lease !== undefined) this.#leases.attach(lease, id);
    if (owner === undefined) this.#updateEvictable(entry);
    else this.#setOwner(entry, owner, ownerMs, now);
  }

  /** With the policy `spill`, the call handler has freed memory before, or none can be freed. */
  #evictFor(size: number): void {
    const victims = this.#evictor.victims(size + entryCost);
    if (victims.length > 0 && this.#evictor.whenFull === 'spill') throw new StoreError('full');
    for (const id of victims) this.#remove(this.#entry(id));
  }

  #settle(entry: KeptObject, content: Content, size: number, settled: Settled): void {
    const { content: before } = entry;
    this.#fill(entry, content, size);
    if (before.is === 'pending') for (const waiter of before.waiters) waiter(settled);
  }

  #fill(entry: KeptObject, content: Content, size: number): void {
    this.#forgetContent(entry);
    entry.content = content;
    entry.size = size;
    this.#evictor.take(size);
    this.#updateEvictable(entry);
  }

  /** Updates whether the object may be evicted when memory is needed. */
  #updateEvictable(entry: KeptObject): void {
    const { id, content, owner, lease, doomed, size } = entry;
    const isSpillable = this.#evictor.whenFull === 'spill' && size > 0;
    const isFree = owner === undefined && lease === undefined && !doomed && this.#evictor.whenFull === 'evict';
    if (content.is === 'bytes' && (isSpillable || isFree)) this.#evictor.idle(id, isFree ? size + entryCost : size);
    else this.#evictor.busy(id);
  }

  #setOwner(entry: KeptObject, token: string, ms: number | undefined, now: number): void {
    const until = ms === undefined ? undefined : now + ms;
    entry.owner = { token, until };
    if (until !== undefined) this.#due.add(until, { is: 'owner', id: entry.id, token });
    this.#updateEvictable(entry);
  }

  #isCurrent(what: Due, at: number): boolean {
    if (what.is === 'lease') return this.#leases.until(what.lease) === at;
    const entry = this.#entries.get(what.id);
    if (what.is === 'borrow') return entry?.borrows.get(what.token)?.until === at;
    return entry?.owner?.token === what.token && entry.owner.until === at;
  }

  #expireOne(due: Due, now: number): void {
    if (due.is === 'lease') {
      if ((this.#leases.until(due.lease) ?? Infinity) <= now) this.end(due.lease);
      return;
    }
    const entry = this.#entries.get(due.id);
    if (entry === undefined) return;
    if (due.is === 'borrow') {
      if ((entry.borrows.get(due.token)?.until ?? Infinity) <= now) this.giveBack(due.id, due.token);
      return;
    }
    if (entry.owner?.token !== due.token || (entry.owner.until ?? Infinity) > now) return;
    entry.owner = undefined;
    entry.doomed = true;
    if (entry.borrows.size === 0) this.#remove(entry);
  }

  #remove(entry: KeptObject): void {
    const { id, lease } = entry;
    this.#entries.delete(id);
    this.#evictor.busy(id);
    this.#evictor.give(entryCost);
    this.#forgetContent(entry);
    if (lease !== undefined) this.#leases.detach(lease, id);
    if (entry.content.is === 'pending') tellWaiters(entry, { ok: false, error: new StoreError('evicted') });
    this.#removedIds.add(id);
  }

  #forgetContent({ content, size }: KeptObject): void {
    if (content.is === 'spilled') this.#unspill(content.key);
    else this.#evictor.give(size);
  }

  #pending(id: string): KeptObject {
    const entry = this.#entry(id);
    if (entry.content.is === 'pending') return entry;
    throw new StoreError('settled', { detail: 'it has its object, or was rejected' });
  }

  #ownedBy(id: string, token: string): KeptObject {
    const entry = this.#entry(id);
    checkOwner(entry, token);
    return entry;
  }

  #entry(id: string): KeptObject {
    const entry = this.#entries.get(id);
    if (entry) return entry;
    throw new StoreError(this.#removedIds.has(id) ? 'evicted' : 'missing');
  }
}

function hasBytes({ content }: KeptObject): boolean {
  return content.is === 'bytes' || content.is === 'spilled';
}

function rejected(reason: string): StoreError {
  return new StoreError('rejected', { detail: reason });
}

function tellWaiters({ content }: KeptObject, settled: Settled): void {
  if (content.is === 'pending') for (const waiter of content.waiters) waiter(settled);
}
