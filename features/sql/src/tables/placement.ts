// Decides by the shard map where the jobs of a statement run.
import type { Placement, Shard, ShardId } from './messages.ts';

/** A node, as `cluster.nodes()` describes it. */
export interface Member {
  readonly name: string;
  readonly state: string;
  readonly load: number;
}

/** The order in which the rows of shards follow each other. */
export const compareIds = (a: ShardId, b: ShardId): number =>
  String(a).localeCompare(String(b), 'en', { numeric: true });

const maxHash = 2 ** 32 - 1;

const coverOf = (shards: readonly Shard[]): number =>
  shards.reduce((sum, { range }) => sum + Number(range?.[1]) - Number(range?.[0]) + 1, 0);

export function placementOf(nodes: readonly Member[], shards: readonly Shard[]): Placement {
  // While a shard of a ring is split, only the coordinator can choose those that have each key once.
  const overlap = shards.some(({ range }) => range?.[1] === maxHash) && coverOf(shards) > maxHash + 1;
  const loads = nodes.filter(({ state }) => state === 'up').map(({ name, load }) => [name, load] as const);
  return { nodeCount: nodes.length, loads, shards: overlap ? [] : shards };
}

/** A node for each share of files: the one with the fewest jobs, counting the shares before it. */
export function nodesFor(count: number, loads: NonNullable<Placement['loads']>): (string | undefined)[] {
  const nodes = loads.map(([name, load]) => ({ name, load }));
  return Array.from({ length: count }, () => {
    const [least] = nodes.sort((a, b) => a.load - b.load);
    if (least) least.load += 1;
    return least?.name;
  });
}

export const hasAll = (node: string, shards: readonly Shard[]): boolean =>
  shards.every(({ nodes }) => nodes.includes(node));

/** The least busy node that has all shards. Undefined: none has, or all have. */
export function holderOf(nodes: readonly Member[], shards: readonly Shard[]): string | undefined {
  const holders = nodes.filter(({ name }) => hasAll(name, shards));
  if (holders.length === nodes.length) return undefined;
  return holders.filter(({ state }) => state === 'up').sort((a, b) => a.load - b.load)[0]?.name;
}

/** The shards of each job, about one job for each processor. Those of a job have the same replicas, so any of these can take it over. */
export function groupsOf(shards: readonly Shard[], processorsOf: (node: string) => number): Shard[][] {
  const counts = new Map<string, number>();
  const byReplicas = new Map<string, Shard[]>();
  for (const shard of shards) {
    for (const node of shard.nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
    const key = JSON.stringify(shard.nodes.toSorted());
    byReplicas.set(key, [...(byReplicas.get(key) ?? []), shard]);
  }
  return [...byReplicas.values()].flatMap((alike) => {
    const shares = (alike[0] as Shard).nodes.map(
      (node) => (processorsOf(node) * alike.length) / (counts.get(node) ?? 1),
    );
    const length = Math.min(alike.length, Math.max(1, Math.round(shares.reduce((sum, share) => sum + share, 0))));
    return Array.from({ length }, (_, job) => alike.filter((_shard, at) => at % length === job));
  });
}

/** Divides items into `count` lists of about equal weight. */
export function spreadOver<Item>(count: number, items: readonly Item[], weigh: (item: Item) => number): Item[][] {
  const lists = Array.from({ length: count }, () => ({ weight: 0, items: [] as Item[] }));
  for (const item of items.toSorted((a, b) => weigh(b) - weigh(a))) {
    const lightest = lists.reduce((least, list) => (list.weight < least.weight ? list : least));
    lightest.weight += weigh(item);
    lightest.items.push(item);
  }
  return lists.map((list) => list.items);
}
