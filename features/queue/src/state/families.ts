// The stored relations between queued jobs and the jobs that they add or wait for. `Children` decides by them.
import type { ParentName } from '../protocol.ts';
import type { Note } from './facts.ts';

/** What an unfinished job, of this queue or another, has to do with the jobs of this one. */
export interface Family {
  /** The jobs that it has added. They are kept. */
  readonly children: Set<string>;
  /** The jobs that stand for others that it has added, by the ids of those. They are kept too. */
  readonly standIns: Map<string, string>;
  /** The unfinished jobs for which its latest attempt waits. */
  readonly awaited: Set<string>;
  /** Of that attempt. */
  fence: number;
  /** The parent, and all jobs that wait for it, however indirectly. */
  chain: readonly ParentName[];
  /** Whether it waits for a job of another queue. */
  waitsElsewhere: boolean;
}

type FamilyNote = Extract<Note, readonly ['child' | 'stand-in' | 'cancelled' | 'wait' | 'release', ...unknown[]]>;

const maxCancelled = 10_000;

/** The families of a queue, by their parent. Like the rest of the table, only facts change them. */
export class Families extends Map<ParentName, Family> {
  readonly parentOf: Map<string, ParentName> = new Map();
  readonly waitersOf: Map<string, Set<ParentName>> = new Map();
  /** The latest jobs that were cancelled while they waited for other queues. Those may ask when the job has been removed. */
  readonly cancelled: Set<string> = new Set();
  /** For how many children each job stands. */
  readonly #standsFor: Map<string, number> = new Map();

  /** Whether a parent may still need this job. */
  needs(id: string): boolean {
    return this.parentOf.has(id) || this.#standsFor.has(id);
  }

  apply(note: FamilyNote): void {
    if (note[0] === 'cancelled') return this.#noteCancelled(note[1]);
    if (note[0] === 'release') return this.release(note[1]);
    const parent = note[1];
    const family = this.#familyOf(parent);
    if (note[0] === 'child') {
      family.children.add(note[2]);
      this.parentOf.set(note[2], parent);
      return;
    }
    if (note[0] === 'stand-in') {
      const before = family.standIns.get(note[2]);
      if (before !== undefined) this.#countStandIn(before, -1);
      family.standIns.set(note[2], note[3]);
      return this.#countStandIn(note[3], 1);
    }
    const { fence, chain, begun, ended, waitsElsewhere } = note[2];
    for (const id of fence === family.fence ? ended : family.awaited) this.#endWait(parent, id);
    Object.assign(family, { fence, chain, waitsElsewhere });
    for (const id of begun) {
      family.awaited.add(id);
      this.waitersOf.set(id, (this.waitersOf.get(id) ?? new Set<ParentName>()).add(parent));
    }
  }

  /** A job of this queue has finished. */
  finished(id: string, isCancelled: boolean): void {
    this.cancelled.delete(id);
    if (this.size === 0) return;
    if (isCancelled && this.get(`/${id}`)?.waitsElsewhere === true) this.#noteCancelled(id);
    for (const parent of this.waitersOf.get(id) ?? []) this.#endWait(parent, id);
    this.release(`/${id}`);
  }

  release(parent: ParentName): void {
    const { children = [], awaited = [], standIns } = this.get(parent) ?? {};
    for (const id of standIns?.values() ?? []) this.#countStandIn(id, -1);
    for (const id of children) this.parentOf.delete(id);
    for (const id of awaited) this.#endWait(parent, id);
    this.delete(parent);
  }

  /** The notes that would lead to this state. */
  *notes(): Generator<Note> {
    for (const id of this.cancelled) yield ['cancelled', id];
    for (const [parent, { children, standIns, awaited, ...wait }] of this) {
      for (const [id, instead] of standIns) yield ['stand-in', parent, id, instead];
      for (const id of children) yield ['child', parent, id];
      yield ['wait', parent, { ...wait, begun: [...awaited], ended: [] }];
    }
  }

  #familyOf(parent: ParentName): Family {
    if (!this.has(parent))
      this.set(parent, {
        children: new Set(),
        standIns: new Map(),
        awaited: new Set(),
        fence: 0,
        chain: [],
        waitsElsewhere: false,
      });
    return this.get(parent) as Family;
  }

  #noteCancelled(id: string): void {
    this.cancelled.add(id);
    if (this.cancelled.size > maxCancelled) this.cancelled.delete(this.cancelled.values().next().value as string);
  }

  #countStandIn(id: string, change: number): void {
    const count = (this.#standsFor.get(id) ?? 0) + change;
    if (count === 0) this.#standsFor.delete(id);
    else this.#standsFor.set(id, count);
  }

  #endWait(parent: ParentName, id: string): void {
    this.get(parent)?.awaited.delete(id);
    const waiters = this.waitersOf.get(id);
    waiters?.delete(parent);
    if (waiters?.size === 0) this.waitersOf.delete(id);
  }
}
