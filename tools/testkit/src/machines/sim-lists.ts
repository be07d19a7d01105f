// A simulated, unreliable source of node lists, which tests how coordinators track their members.
import type { ListedNodes, NodeSource } from '@muster/coordinator';
import type { Clock } from '@muster/rexi';
import type { Random } from '../simulation/random.ts';

export interface UnreliableListsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly nodes: readonly { readonly id: string; readonly address: string }[];
  /** Whether the first list already lacks a node. */
  readonly beginsPartial: boolean;
  /** Whether all lists are complete from now on. */
  readonly isHealed: () => boolean;
  /** Publishes a list with these nodes. */
  readonly listed: (nodes: readonly string[]) => void;
  /** Removes the node from all lists for this number of ms. */
  readonly absent: (node: string, ms: number) => void;
}

/** The weights of a source's behaviours. */
const answers = { whole: 6, reordered: 3, partial: 2, stale: 1, empty: 1, error: 1 };

/**
 * A realistic source of node lists: they are late, partial, empty, stale, reordered or missing. The first list is usually complete.
 * Sometimes all lists lack a node, for less than a minute or for several.
 */
export function unreliableLists(options: UnreliableListsOptions): NodeSource {
  const { clock, random, nodes, beginsPartial, isHealed, listed, absent } = options;
  const out = new Map<string, number>();
  let before: typeof nodes = nodes;

  if (beginsPartial) {
    const { id } = random.pick(nodes);
    const ms = random.pick([3_000, 10_000]);
    absent(id, ms + 60_000);
    out.set(id, clock.now() + ms);
  }
  const publish = (list: typeof nodes): ListedNodes => {
    listed(list.map(({ id }) => id));
    return list.map(({ address }) => address);
  };

  const next = (): ListedNodes => {
    if (isHealed()) return publish(nodes);
    const now = clock.now();
    if (nodes.length > 1 && random.chance(0.05)) {
      const { id } = random.pick(nodes);
      const ms = random.pick([10_000, 50_000, 90_000, 200_000]);
      // A late list may also lack it.
      if ((out.get(id) ?? 0) <= now) absent(id, ms + 60_000);
      out.set(id, Math.max(out.get(id) ?? 0, now + ms));
    }
    const whole = nodes.filter(({ id }) => (out.get(id) ?? 0) <= now);
    const how = random.weighed(answers);
    if (how === 'error') throw new Error('the source of node lists does not answer');
    const list = { whole, reordered: random.shuffled(whole), partial: whole.slice(1), stale: before, empty: [] }[how];
    before = whole;
    return publish(list);
  };

  return {
    async *[Symbol.asyncIterator]() {
      if (before === nodes) yield publish(nodes.filter(({ id }) => isHealed() || (out.get(id) ?? 0) <= clock.now()));
      for (;;) {
        await new Promise<void>((resolve) => void clock.after(random.pick([500, 5_000, 5_000, 12_000]), resolve));
        yield next();
      }
    },
  };
}
