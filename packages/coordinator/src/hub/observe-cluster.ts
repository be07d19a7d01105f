import type { Registry } from '@muster/metrics';
import type { Incarnation } from './incarnation.ts';
import type { DiscoveryInfo } from '../members/node-info.ts';
import type { NodeState } from '../session/node.ts';

export interface ObservedCluster {
  /** The most bytes that all streams may hold. */
  readonly budget: number;
  /** Undefined: it was declared dead, and nothing has begun since. */
  readonly incarnation: () => Incarnation | undefined;
  /** Undefined: the list of nodes is fixed. */
  readonly discovery: () => DiscoveryInfo | undefined;
}

const nodeStates: readonly NodeState[] = ['dialling', 'opening', 'up', 'suspect', 'draining', 'closed', 'resting'];

/** Adds what a cluster handle can tell at any time without counting. */
export function observeCluster(registry: Registry, { budget, incarnation, discovery }: ObservedCluster): void {
  registry.observed('muster_requests', () => {
    const { running = 0, waiting = 0 } = incarnation()?.admission ?? {};
    return [
      ['running', running],
      ['waiting', waiting],
    ];
  });
  registry.observed('muster_window_bytes', () => {
    const { granted = 0, held = 0 } = incarnation()?.windows ?? {};
    return [
      ['granted', granted],
      ['held', held],
    ];
  });
  registry.observed('muster_window_budget_bytes', () => budget);
  registry.observed('muster_cluster_nodes', () => [
    ...[...nodeStates, 'unlisted'].map((state): [string, number] => [state, 0]),
    ...(incarnation()?.nodes ?? []).map(({ state, isListed }): [string, number] => [isListed ? state : 'unlisted', 1]),
  ]);
  registry.observed(
    'muster_cluster_circuits_open',
    () => (incarnation()?.nodes ?? []).filter(({ circuitState }) => circuitState !== 'closed').length,
  );
  registry.observed('muster_discovery_age_seconds', () => {
    const known = discovery();
    return known && known.age / 1_000;
  });
}
