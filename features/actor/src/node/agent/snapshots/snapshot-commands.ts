// The node's side of moving snapshots between nodes: answers the commands of the coordinator's `SnapshotMoves`.

import { badOptions, ClusterError, pause } from '@muster/base';
import type { SnapshotAnswer, SnapshotCommand, SnapshotPiece } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import type { JobView, SessionView } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';
import { BoundedMap } from '../bounded-map.ts';
import { KeyedMutex } from '../keyed-mutex.ts';
import type { Copies, Copy } from './snapshots.ts';
import { digestOf } from './snapshots.ts';

const codec = new ValueCodec();
/** Snapshots in one answer, the bytes of each in it, and those of each further piece. */
const page = { count: 32, bytes: 2 ** 16, further: 2 ** 21 };
/** How long a snapshot that has left may be on its way, in ms. */
const travelMs = 10_000;
/** How long a draining node waits for a coordinator's first request, in ms. */
const maxWaitMs = 5_000;
const maxReleased = 64;

/**
 * Handles the commands with which coordinators move this node's snapshots. A snapshot is marked as given before it
 * leaves, so at most one node starts its actor from it.
 *
 * A shared snapshot never leaves. So a search fences the actor on all nodes but its home, and lifts only a fence that
 * it knew before. Of two searches that choose different homes, the later one ends the actor of the earlier one, or
 * makes that search begin again.
 */
export class SnapshotCommands {
  readonly #copies: Copies;
  readonly #options: Pick<ActorsOptions, 'clock' | 'sessions' | 'note'>;
  readonly #locks: KeyedMutex = new KeyedMutex();
  /** Ends each actor that runs here, by its id. */
  readonly #live: Map<string, () => Promise<void>> = new Map();
  readonly #leftAt: BoundedMap<number> = new BoundedMap();
  readonly #fences: BoundedMap<{ readonly number: number; readonly home: string; readonly at: number }> =
    new BoundedMap();
  #fenceCount = 0;
  readonly #arriving: Set<string> = new Set();
  /** The snapshots that each coordinator still has to carry away. */
  readonly #lists: WeakMap<SessionView, Set<string>> = new WeakMap();
  readonly #finished: WeakSet<SessionView> = new WeakSet();
  /** The snapshots that each coordinator is reading or bringing in pieces. */
  readonly #large: WeakMap<SessionView, Map<string, Omit<Copy, 'state'>>> = new WeakMap();
  /** Other nodes whose snapshots nobody waits for, oldest first. Services that come later learn them here. */
  #releasedNodes: readonly string[] | undefined;
  #isDraining = false;
  /** Whether a coordinator has come for snapshots during the drain. */
  #wasAsked = false;

  constructor(copies: Copies, options: Pick<ActorsOptions, 'clock' | 'sessions' | 'note'>) {
    this.#copies = copies;
    this.#options = options;
  }

  /** The actor runs here until the returned function is called. */
  register(name: string, end: () => Promise<void>): () => void {
    const id = digestOf(name);
    this.#live.set(id, end);
    this.#lift(id);
    return () => void this.#live.delete(id);
  }

  /** The actor is to continue on another node. */
  leaves(name: string): void {
    const id = digestOf(name);
    if (this.#live.has(id)) this.#leftAt.set(id, this.#options.clock.now());
  }

  /** Whether a coordinator must look for the actor before it starts here. */
  isFenced(name: string): boolean {
    const id = digestOf(name);
    return (
      (this.#leftAt.get(id) ?? this.#fences.get(id)) !== undefined ||
      this.#arriving.has(id) ||
      this.#copies.mayHaveLeft(id)
    );
  }

  async perform(name: string, { task, session }: JobView): Promise<SnapshotAnswer> {
    const order = codec.unpack(task.args) as SnapshotCommand;
    const id = digestOf(name);
    if (order.do === 'store') return { store: await this.#copies.store(), ...this.#otherNodes() };
    if (order.do === 'release' || order.do === 'await') return this.#release(order.nodes, order.do === 'release');
    if (order.do === 'where') {
      const answer = await this.#locks.take(id, () => this.#where(id, name, order.home));
      return { ...answer, ...this.#otherNodes() };
    }
    if (order.do === 'claim') return this.#claim(id, false, order.fence);
    if (order.do === 'give') return { pieces: await this.#give(id) };
    if (order.do === 'next') return this.#next(session);
    if (order.do === 'read') return { pieces: [await this.#read(checked(order.id), order.offset, session)] };
    if (order.do === 'take') await Promise.all(order.pieces.map((piece) => this.#take(piece, session)));
    else if (order.do === 'reclaim')
      await Promise.all((order.ids ?? [id]).map((one) => this.#claim(checked(one), true)));
    else if (order.do === 'end') await this.#end(id);
    else if (order.do === 'done') this.#done(session);
    else if (order.do === 'remember') await this.#remember(order.nodes);
    return {};
  }

  /** The node drains: waits while coordinators carry its snapshots away. */
  async givenAway(deadline: AbortSignal, ended: Promise<void>): Promise<void> {
    const { clock, sessions } = this.#options;
    this.#isDraining = true;
    const until = clock.now() + maxWaitMs;
    const isAwaited = (session: SessionView): boolean =>
      session.lostBy === undefined &&
      (this.#lists.has(session) || (!this.#finished.has(session) && clock.now() < until));
    await ended;
    const count = this.#arriving.size + (await this.#copies.ids()).length;
    if (count === 0) return;
    while (!deadline.aborted && sessions().some(isAwaited)) await pause(20, { clock, signal: deadline });
    const left = Math.max(0, ...sessions().map((session) => this.#lists.get(session)?.size ?? 0));
    if (left > 0)
      throw new ClusterError('unavailable', `The snapshots of up to ${left} actors stay on this node. Keep its data.`);
    // This is no failure: the node may be the only one, or the last to stop.
    if (!this.#wasAsked) this.#options.note('snapshots-stay', { count });
  }

  get #released(): readonly string[] {
    return this.#releasedNodes ?? this.#copies.holders?.formerNames ?? [];
  }

  #otherNodes(): SnapshotAnswer {
    const { holders } = this.#copies;
    return {
      ...(this.#released.length > 0 && { released: this.#released }),
      ...(holders && { holders: holders.names }),
    };
  }

  /** A search that began before a node was released must not bring it back. */
  async #remember(nodes: readonly string[]): Promise<void> {
    await this.#copies.holders?.add(nodes.filter((node) => !this.#released.includes(node)));
  }

  async #release(nodes: readonly string[], isReleased: boolean): Promise<SnapshotAnswer> {
    const others = this.#released.filter((node) => !nodes.includes(node));
    this.#releasedNodes = (isReleased ? [...others, ...nodes] : others).slice(-maxReleased);
    if (isReleased) await this.#copies.holders?.remove(nodes);
    return { released: this.#released };
  }

  async #where(id: string, name: string, home: string | undefined): Promise<SnapshotAnswer> {
    const { clock } = this.#options;
    const leftAt = this.#leftAt.get(id);
    if (leftAt !== undefined) await this.#live.get(id)?.();
    const store = await this.#copies.store();
    if (this.#live.has(id)) return { store, state: 'live' };
    if (home !== undefined) this.#fences.set(id, { number: (this.#fenceCount += 1), home, at: clock.now() });
    const { state, at } = (await this.#copies.get(id)) ?? {};
    const hasLeft = clock.now() - (leftAt ?? -Infinity) < travelMs;
    const last = this.#fences.get(id);
    const fence = last && { number: last.number, home: last.home, age: clock.now() - last.at };
    return { store, state, at, hasLeft, isFenced: this.isFenced(name), ...(fence && { fence }) };
  }

  async #end(id: string): Promise<void> {
    this.#leftAt.set(id, this.#options.clock.now());
    await this.#live.get(id)?.();
  }

  /**
   * Ends the actor, marks its snapshot as given, and returns the first piece. Empty: there is none, or another
   * coordinator was faster.
   */
  #give(id: string): Promise<SnapshotPiece[]> {
    return this.#locks.take(id, async () => {
      if (!this.#live.has(id) && this.#copies.mayHaveLeft(id) && (await this.#copies.get(id))?.state === 'given')
        return [];
      await this.#end(id);
      const copy = await this.#copies.get(id);
      if (copy === undefined) return [];
      await this.#copies.setAside?.(id);
      await this.#copies.mark(id, 'given', copy);
      this.#leftAt.set(id, this.#options.clock.now());
      return [pieceOf(id, copy, 0)];
    });
  }

  /** Gives some snapshots away. Those of actors that still run come last. No `pieces`: none is left. */
  async #next(session: SessionView): Promise<SnapshotAnswer> {
    this.#wasAsked ||= this.#isDraining;
    if (!this.#lists.has(session)) {
      if (!this.#isDraining) for (const id of this.#live.keys()) void this.#end(id);
      this.#lists.set(session, new Set([...this.#live.keys(), ...this.#arriving, ...(await this.#copies.ids())]));
    }
    const list = this.#lists.get(session);
    if (!list?.size) return {};
    const some: string[] = [];
    for (const id of list) {
      const isEnding = this.#live.has(id) && (this.#isDraining || this.#leftAt.get(id) !== undefined);
      if (!isEnding && list.delete(id) && !this.#copies.isPinned?.(id) && some.push(id) === page.count) break;
    }
    if (some.length === 0) await pause(50, this.#options);
    // One that cannot be read stays, and must not hold the others back.
    return { pieces: (await Promise.all(some.map((id) => this.#give(id).catch(() => [])))).flat() };
  }

  #done(session: SessionView): void {
    this.#lists.delete(session);
    if (this.#isDraining) this.#finished.add(session);
  }

  async #read(id: string, offset: number, session: SessionView): Promise<SnapshotPiece> {
    const known = offset > page.bytes ? this.#large.get(session)?.get(id) : undefined;
    const copy = known ?? (await this.#copies.get(id));
    if (copy === undefined) throw new ClusterError('unavailable', 'The snapshot was removed while it moved.');
    this.#leftAt.set(id, this.#options.clock.now());
    const piece = pieceOf(id, copy, offset);
    this.#keepUntilLast(session, piece, copy);
    return piece;
  }

  async #take(piece: SnapshotPiece, session: SessionView): Promise<void> {
    if (this.#isDraining) throw new ClusterError('maintenance', 'The node is draining.');
    const { at, size, offset } = piece;
    const id = checked(piece.id);
    const copy = offset === 0 ? { at, bytes: new Uint8Array(size) } : this.#large.get(session)?.get(id);
    if (copy?.at !== at) throw new ClusterError('unavailable', 'A piece of the snapshot is missing.');
    copy.bytes.set(piece.bytes, offset);
    if (this.#keepUntilLast(session, piece, copy)) return;
    this.#arriving.add(id);
    const store = async (): Promise<void> => {
      if (this.#live.has(id)) return;
      const own = await this.#copies.get(id);
      if (own === undefined || own.state === 'given' || own.at < at) {
        await this.#copies.setAside?.(id);
        await this.#copies.put(id, copy);
      }
      this.#leftAt.set(id, undefined);
    };
    await this.#locks.take(id, store).finally(() => this.#arriving.delete(id));
  }

  /** Returns whether more pieces follow. */
  #keepUntilLast(session: SessionView, { id, offset, bytes, size }: SnapshotPiece, copy: Omit<Copy, 'state'>): boolean {
    const large = this.#large.get(session) ?? new Map<string, typeof copy>();
    this.#large.set(session, large.set(id, copy));
    return offset + bytes.length < size || !large.delete(id);
  }

  /** Lets the actor start here. */
  #claim(id: string, evenIfGiven: boolean, fence?: number): Promise<SnapshotAnswer> {
    return this.#locks.take(id, async () => {
      if (fence !== undefined && fence !== (this.#fences.get(id)?.number ?? 0)) return { isFenced: true };
      const copy = await this.#copies.get(id);
      const isGiven = copy?.state === 'given';
      if (isGiven && !evenIfGiven) return {};
      if (evenIfGiven) for (const session of this.#options.sessions()) this.#lists.get(session)?.add(id);
      if (copy && (isGiven || this.#copies.mayHaveLeft(id))) await this.#copies.mark(id, 'own', copy);
      if (evenIfGiven) this.#leftAt.set(id, undefined);
      else this.#lift(id);
      return {};
    });
  }

  #lift(id: string): void {
    this.#leftAt.set(id, undefined);
    this.#fences.set(id, undefined);
  }
}

function pieceOf(id: string, { bytes, at }: Omit<Copy, 'state'>, offset: number): SnapshotPiece {
  const end = offset + (offset === 0 ? page.bytes : page.further);
  return { id, at, size: bytes.length, offset, bytes: bytes.subarray(offset, end) };
}

/** Validates an id, since it becomes the name of a file. */
function checked(id: string): string {
  if (/^[0-9a-f]{64}$/.test(id)) return id;
  throw badOptions('The id of a snapshot must be a SHA-256 in hexadecimal.');
}
