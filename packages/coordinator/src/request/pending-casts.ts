// Batches the casts of a request into one message per node, and holds them until the guardian knows their references.
import { maxListed } from '@muster/rexi';
import type { Part } from './part.ts';

/** An attempt whose cast has not been sent yet. A class, for the reason given at `listOf`. */
export class PendingCast {
  readonly part: Part;
  readonly ordinal: number;
  readonly node: string;

  constructor(part: Part, ordinal: number, node: string) {
    this.part = part;
    this.ordinal = ordinal;
    this.node = node;
  }
}

/** The guardian's registration of job counters. */
export interface Registry {
  has(count: number): boolean;
  reserve(count: number): Promise<void>;
}

/** Collects casts into one message per node, and sends none before the guardian knows its references. */
export class PendingCasts {
  readonly #registry: Registry;
  readonly #cast: (node: string, casts: readonly PendingCast[]) => void;
  #wanted: PendingCast[] = [];
  /** Whether the casts wait for the guardian. */
  #waits = false;

  constructor(registry: Registry, cast: (node: string, casts: readonly PendingCast[]) => void) {
    this.#registry = registry;
    this.#cast = cast;
  }

  /** Returns whether the caller has to arrange a flush: the first cast of a tick needs one. */
  want(cast: PendingCast): boolean {
    if (this.#wanted.length === 0) this.#wanted = [cast];
    else this.#wanted.push(cast);
    return this.#wanted.length === 1;
  }

  /**
   * Sends all casts that are still needed, at once or when the guardian knows their references.
   * @throws ClusterError `unavailable`, `fenced`, `closed` when the references can no longer be registered.
   */
  flush(): Promise<void> | undefined {
    if (this.#waits) return undefined;
    if (!this.#registry.has(this.#wanted.length)) return this.#castWhenKnown();
    this.#castAll();
    return undefined;
  }

  async #castWhenKnown(): Promise<void> {
    this.#waits = true;
    try {
      while (!this.#registry.has(this.#wanted.length)) await this.#registry.reserve(this.#wanted.length);
    } finally {
      this.#waits = false;
    }
    this.#castAll();
  }

  #castAll(): void {
    const wanted = this.#wanted;
    this.#wanted = [];
    const only = wanted.length === 1 ? wanted[0] : undefined;
    if (only !== undefined) return isLive(only) ? this.#cast(only.node, wanted) : undefined;
    const byNode = new Map<string, PendingCast[]>();
    for (const cast of wanted) {
      if (!isLive(cast)) continue;
      const casts = byNode.get(cast.node);
      if (casts === undefined) byNode.set(cast.node, [cast]);
      else casts.push(cast);
    }
    for (const [node, casts] of byNode) {
      for (let at = 0; at < casts.length; at += maxListed) this.#cast(node, casts.slice(at, at + maxListed));
    }
  }
}

/** An attempt may have been cancelled while it waited. */
function isLive({ part, ordinal }: PendingCast): boolean {
  return part.plan.isLive(ordinal);
}
