import type { MoveLock } from './move-lock.ts';

/** Keeps jobs that write away from shards that move. Nodes without such jobs get no commands. */
export class WriteGuard {
  readonly #lock: MoveLock;
  /** The shards that this move has frozen at each node. */
  readonly #frozen: Map<string, string[]> = new Map();

  constructor(lock: MoveLock) {
    this.#lock = lock;
    for (const [node, { guardsWrites }] of lock.holdings) if (guardsWrites === true) this.#frozen.set(node, []);
  }

  guards(node: string): boolean {
    return this.#frozen.has(node);
  }

  async freeze(node: string, shards: readonly string[]): Promise<void> {
    this.#frozen.get(node)?.push(...shards);
    if (this.guards(node)) await this.#lock.order(node, { do: 'freeze', shards });
  }

  /** The move has failed before its switch. Shards that an earlier mover has frozen stay frozen, since it may have switched the map. */
  async undo(): Promise<void> {
    const thawing = [...this.#frozen].map(([node, own]) => {
      const earlier = new Set(this.#earlier(node));
      return this.#lock.order(node, { do: 'thaw', shards: [...new Set(own)].filter((key) => !earlier.has(key)) });
    });
    await Promise.allSettled(thawing);
  }

  /** Call it when the old replicas are retired. */
  async thaw(node: string): Promise<void> {
    const shards = [...new Set([...this.#earlier(node), ...(this.#frozen.get(node) ?? [])])];
    if (shards.length > 0) await this.#lock.order(node, { do: 'thaw', shards });
  }

  #earlier(node: string): readonly string[] {
    return this.#lock.holdings.get(node)?.frozen ?? [];
  }
}
