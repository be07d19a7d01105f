import { ClusterError } from '@muster/rexi';

/** Idle actors with stored state that a node keeps in memory. */
const maxIdle = 10_000;
/** Actors of a node that would lose their state if they ended. */
const maxUnstored = 10_000;
/** All actors of a node. Only those that cannot end, such as linked ones, get near it. */
const maxActors = 100_000;

/** Bounds the actors in the memory of a node. Those that can start again with their state make room, the longest idle first. */
export class Room {
  /** How often an actor has started in a new process. While that grows, those that wait for one will get their turn. */
  turns = 0;
  readonly #idle: Set<() => void> = new Set();
  #all = 0;
  #unstored = 0;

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

  /** An actor is idle, and ends when `give` is called. */
  offer(give: () => void): void {
    if (this.#idle.add(give).size <= maxIdle) return;
    const [oldest = give] = this.#idle;
    this.#idle.delete(oldest);
    oldest();
  }

  withdraw(give: () => void): void {
    this.#idle.delete(give);
  }
}
