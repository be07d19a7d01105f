// Spreads waiting calls to a node that has just come up, by recalling them from busier nodes.
import type { FreeCast } from '../session/casts.ts';
import type { ClusterNode } from '../session/node.ts';
import { rankOf } from './candidates.ts';

/** The most job counters in one `recall` message. */
const maxCounters = 1_000;

/**
 * Moves calls that wait at other nodes to a node that has come up, until it has its share. The node that holds a call
 * decides whether to give it up, since only it knows whether the call has begun.
 */
export class CallRebalancer {
  readonly #targets: WeakMap<FreeCast['part'], ClusterNode> = new WeakMap();

  joined(target: ClusterNode, nodes: readonly ClusterNode[]): void {
    const share = Math.ceil(
      nodes.reduce((sum, { load }) => sum + load, 0) / nodes.filter(({ state }) => state === 'up').length,
    );
    let room = share - target.load;
    for (const node of nodes) {
      const count = Math.min(room, node.load - (node.state === 'draining' ? 0 : share));
      if (count > 0 && node.session.isOpen) room -= this.#recall(node, target, count);
    }
  }

  /** The node for which this part was recalled. It may be recalled again afterwards. */
  take(part: FreeCast['part']): string | undefined {
    const target = this.#targets.get(part);
    this.#targets.delete(part);
    return target?.name;
  }

  /** Asks for the newest casts, which would wait longest. Returns their number. */
  #recall(from: ClusterNode, target: ClusterNode, count: number): number {
    const { session } = from;
    const counters: number[] = [];
    for (const counter of session.casts.counters.sort((a, b) => b - a)) {
      const cast = session.casts.get(counter)?.free;
      if (cast === undefined || this.#targets.has(cast.part) || !canMoveTo(cast, target, from)) continue;
      this.#targets.set(cast.part, target);
      if (counters.push(counter) === count) break;
    }
    for (let at = 0; at < counters.length; at += maxCounters)
      session.send({ type: 'recall', counters: counters.slice(at, at + maxCounters) });
    return counters.length;
  }
}

function canMoveTo({ job, part: { prefer } }: FreeCast, target: ClusterNode, from: ClusterNode): boolean {
  if (prefer === undefined) return false;
  return target.jobs.get(job)?.stream === false && rankOf(target, prefer) <= rankOf(from, prefer);
}
