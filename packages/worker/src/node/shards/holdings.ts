import type { Holdings, ShardCommand } from '@muster/rexi';

export const noHoldings: Holdings = { term: 0, map: undefined, held: undefined, stale: [] };

/** Returns a node's holdings after a command of the mover with this term. */
export function holdingsAfter(before: Holdings, order: ShardCommand, term: number): Holdings {
  if (order.do === 'claim') return { ...before, term };
  if (order.do === 'store') return { ...before, map: { term, bytes: order.map } };
  if (!('shards' in order)) return before;
  const named = new Set(order.shards);
  const others = (keys: readonly string[] = []): string[] => keys.filter((key) => !named.has(key));
  if (order.do === 'freeze') return { ...before, frozen: [...others(before.frozen), ...named] };
  if (order.do === 'thaw') return { ...before, frozen: others(before.frozen) };
  return {
    ...before,
    held: [...others(before.held), ...(order.do === 'hold' ? named : [])],
    stale: [...others(before.stale), ...(order.do === 'retire' ? named : [])],
  };
}
