// A coordinator's bounded cache of where actors are: the node that last got each actor's messages, and the node that
// has its log.

/**
 * Maximum number of remembered actors. Beyond that, the one that was used least recently is forgotten, and counts
 * as one that was never called.
 */
const maxActors = 65_536;

/** Where an actor was last sent a message, and the version of the nodes at that time. */
interface Home {
  readonly node: string;
  readonly version: number;
}

/** Caches the node to which each actor's messages last went. */
export class ActorLocationCache {
  readonly #homes: Map<string, Home> = new Map();
  /** Nodes that took over the log of a durable actor, as its previous node reported. */
  readonly #claims: Map<string, string> = new Map();

  claimed(actor: string, owner: string): void {
    if (this.#claims.size >= maxActors) this.#claims.delete(this.#claims.keys().next().value as string);
    this.#claims.set(actor, owner);
  }

  claimOf(actor: string): string | undefined {
    return this.#claims.get(actor);
  }

  unclaim(actor: string): void {
    this.#claims.delete(actor);
  }

  /** Forgets which logs these nodes took over. */
  unclaimAll(owners: readonly string[]): void {
    if (owners.length > 0)
      for (const [actor, owner] of this.#claims) if (owners.includes(owner)) this.#claims.delete(actor);
  }

  forget(actor: string): void {
    this.#homes.delete(actor);
  }

  /** Stores the actor's node. Returns what was stored before. */
  move(actor: string, home: Home): Home | undefined {
    const before = this.#homes.get(actor);
    if (before === undefined && this.#homes.size >= maxActors)
      this.#homes.delete(this.#homes.keys().next().value as string);
    this.#homes.delete(actor);
    this.#homes.set(actor, home);
    return before;
  }
}
