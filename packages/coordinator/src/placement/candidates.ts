// Preselects the nodes that placement compares for a request, so that its cost is bounded in a large cluster.
import { isLoopback } from '@muster/base';
import { authorityOf } from '@muster/rexi';
import type { Preference } from '../contract/options.ts';
import type { ClusterNode } from '../session/node.ts';

/**
 * Maximum number of nodes that a request without a shard compares and may try. In a larger cluster, requests take turns
 * in using different nodes, so that their cost does not depend on the size of the cluster.
 */
export const maxCandidates = 32;

/** The nodes of a cluster, as placement sees them. */
export interface KnownNodes {
  readonly all: readonly ClusterNode[];
  /** Changes whenever a node was added or removed, or has become reachable. */
  readonly version: number;
  find(name: string): ClusterNode | undefined;
}

/** Maximum number of preference lists whose nodes are cached. */
const maxPreferences = 16;

/** Selects the nodes that a request compares. */
export class Candidates {
  #version: number | undefined;
  readonly #groups: Map<string, readonly (readonly ClusterNode[])[]> = new Map();

  /** Returns at most 32 nodes: reachable ones first, preferred ones among them first. Equal ones take turns. */
  pick(nodes: KnownNodes, prefer: readonly Preference[], turn: number): readonly ClusterNode[] {
    if (nodes.all.length <= maxCandidates) return nodes.all;
    const picked: ClusterNode[] = [];
    for (const group of this.#groupsOf(nodes, prefer))
      for (let i = 0; i < group.length && picked.length < maxCandidates; i += 1)
        picked.push(group[(turn + i) % group.length] as ClusterNode);
    return picked;
  }

  #groupsOf(nodes: KnownNodes, prefer: readonly Preference[]): readonly (readonly ClusterNode[])[] {
    if (nodes.version !== this.#version || this.#groups.size >= maxPreferences) this.#groups.clear();
    this.#version = nodes.version;
    const key = JSON.stringify(prefer);
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    const groups: ClusterNode[][] = Array.from({ length: prefer.length + 2 }, () => []);
    for (const node of nodes.all) groups[node.state === 'up' ? rankOf(node, prefer) : prefer.length + 1]?.push(node);
    this.#groups.set(key, groups);
    return groups;
  }
}

/** Index of the first preference that the node matches. The number of preferences: none. */
export function rankOf({ address, labels }: ClusterNode, prefer: readonly Preference[]): number {
  const matches = (preference: Preference): boolean =>
    preference === 'local'
      ? isLoopback(authorityOf(address))
      : Object.entries(preference).every(([label, value]) => labels[label] === value);
  const at = prefer.findIndex(matches);
  return at < 0 ? prefer.length : at;
}
