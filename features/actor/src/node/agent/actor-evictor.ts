// Bounds the number of actors in a node's memory: counts them, refuses new ones at the limit, and evicts idle ones.

import { ClusterError } from '@muster/rexi';
import type { Executor } from '@muster/worker/extension';
import { BoundedMap } from './bounded-map.ts';

/**
 * The maximum idle actors with stored state in a node's memory, at about 50 KB each. Actors that are used once
 * (`passing`) must not evict those in regular use.
 */
const maxIdle = { passing: 1_000, regular: 10_000 };
/**
 * The limit on `passing` actors once a node has seen very many. V8 lets their garbage grow to several times the size of
 * the live ones.
 */
const maxPassingUnderChurn = 100;
/** The maximum number of a node's actors that would lose their state if they ended. */
const maxUnstored = 10_000;
/** The maximum number of all actors of a node. Only those that cannot end, such as linked ones, get near it. */
const maxActors = 100_000;

/**
 * Bounds the number of actors in a node's memory. Evicts idle actors that can restart with their state, the longest
 * idle first.
 */
export class ActorEvictor {
  /** How often an actor has started in a new process. While this grows, actors that wait for a process keep waiting. */
  processStarts = 0;
  /** By kind: the latest process for actors that the node had no executor for. */
  readonly extraProcesses: Map<string, Executor> = new Map();
  readonly #idle: Record<keyof typeof maxIdle, Map<string, () => void>> = { passing: new Map(), regular: new Map() };
  readonly #ended: BoundedMap<true> = new BoundedMap();
  #all = 0;
  #unstored = 0;

  /** Whether another actor fits. `isStored`: it keeps its state when it ends. */
  has(isStored: boolean): boolean {
    return this.#all < maxActors && (isStored || this.#unstored < maxUnstored);
  }

  /** @throws ClusterError `overloaded` */
  enter(isStored: boolean): void {
    if (this.#all >= maxActors)
      throw new ClusterError('overloaded', `The node already has ${maxActors} actors, the maximum.`);
    if (!this.has(isStored)) {
      const text = `The node already has ${maxUnstored} actors, the maximum. Give their kinds snapshots, so that idle ones can make room.`;
      throw new ClusterError('overloaded', text);
    }
    this.#all += 1;
    if (!isStored) this.#unstored += 1;
  }

  leave(isStored: boolean): void {
    this.#all -= 1;
    if (!isStored) this.#unstored -= 1;
  }

  /** Whether the actor was evicted recently. If it is back already, it is in regular use. */
  hasEnded(name: string): boolean {
    return this.#ended.get(name) === true;
  }

  /** Registers an idle actor. `give` stops it. */
  offer(name: string, group: keyof typeof maxIdle, give: () => void): void {
    const idle = this.#idle[group].set(name, give);
    const max = group === 'passing' && this.#ended.isFull ? maxPassingUnderChurn : maxIdle[group];
    // Two are evicted for each new one, so that a lower limit is reached without a pause.
    for (let left = 2; left > 0 && idle.size > max; left -= 1) {
      const [[oldest, end] = [name, give]] = idle;
      idle.delete(oldest);
      this.#ended.set(oldest, true);
      end();
    }
  }

  withdraw(name: string): void {
    if (!this.#idle.passing.delete(name)) this.#idle.regular.delete(name);
  }
}
