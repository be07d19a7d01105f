import type { Clock, Timer } from '@muster/base';
import type { ClusterNode } from '../session/node.ts';

export interface IdleSessionCloserOptions {
  readonly clock: Clock;
  /** How long nobody must have used a session before it ends, in ms. */
  readonly limit: number;
  readonly nodes: () => readonly ClusterNode[];
  /** Whether the node stores objects for this coordinator. They would go with the session. */
  readonly keepsObjects: (node: ClusterNode) => Promise<boolean>;
}

/** How often the session was used at the last check, and since when it has not been. */
interface Idle {
  readonly uses: number;
  readonly since: number;
}

/** Number of checks within the limit. */
const checks = 4;

/** Closes unused sessions. A service with many nodes would otherwise keep a connection to each. */
export class IdleSessionCloser {
  readonly #options: IdleSessionCloserOptions;
  readonly #idle: WeakMap<ClusterNode, Idle> = new WeakMap();
  #next: Timer | undefined;

  constructor(options: IdleSessionCloserOptions) {
    this.#options = options;
    this.#schedule();
  }

  stop(): void {
    this.#next?.cancel();
  }

  #schedule(): void {
    const { clock, limit, nodes } = this.#options;
    this.#next = clock.after(limit / checks, () => {
      this.#schedule();
      for (const node of nodes()) if (node.state === 'up' && !hasActors(node)) this.#check(node);
    });
  }

  #check(node: ClusterNode): void {
    const now = this.#options.clock.now();
    const before = this.#idle.get(node);
    if (before === undefined || before.uses !== node.session.uses || node.load > 0)
      this.#idle.set(node, { uses: node.session.uses, since: now });
    else if (now - before.since >= this.#options.limit) void this.#end(node);
  }

  /** If the node stores objects, it is asked again after the same time. */
  async #end(node: ClusterNode): Promise<void> {
    const answer = this.#options.keepsObjects(node).catch(() => true);
    const { uses } = node.session; // This request counts as a use.
    const isFree = !(await answer) && node.state === 'up' && node.session.uses === uses && node.load === 0;
    if (isFree) node.rest();
  }
}

/**
 * Whether a node has actors, whose job names have a dot. Its session stays: services agree by theirs where actors live.
 */
export function hasActors({ jobs }: ClusterNode): boolean {
  return [...jobs.keys()].some((name) => name.includes('.'));
}
