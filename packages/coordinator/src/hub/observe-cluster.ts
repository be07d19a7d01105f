import type { NodeState } from '../session/node.ts';
import type { Coordinator } from './coordinator.ts';

const nodeStates: readonly NodeState[] = ['dialling', 'opening', 'up', 'suspect', 'draining', 'closed', 'resting'];

/** Registers the metrics that are read from a cluster handle's current state when they are collected. */
export function observeCluster(coordinator: Coordinator): void {
  const { registry } = coordinator.metrics;
  registry.observed('muster_requests', () => {
    const { running = 0, waiting = 0 } = coordinator.incarnation?.admission ?? {};
    return [
      ['running', running],
      ['waiting', waiting],
    ];
  });
  registry.observed('muster_window_bytes', () => {
    const { granted = 0, held = 0 } = coordinator.incarnation?.windows ?? {};
    return [
      ['granted', granted],
      ['held', held],
    ];
  });
  registry.observed('muster_window_budget_bytes', () => coordinator.constants.windowBudget);
  registry.observed('muster_cluster_nodes', () => [
    ...[...nodeStates, 'unlisted'].map((state): [string, number] => [state, 0]),
    ...(coordinator.incarnation?.nodes ?? []).map(({ state, isListed }): [string, number] => [
      isListed ? state : 'unlisted',
      1,
    ]),
  ]);
  registry.observed(
    'muster_cluster_circuits_open',
    () => (coordinator.incarnation?.nodes ?? []).filter(({ circuitState }) => circuitState !== 'closed').length,
  );
  registry.observed('muster_discovery_age_seconds', () => coordinator.discovery && coordinator.discovery.age / 1_000);
}
