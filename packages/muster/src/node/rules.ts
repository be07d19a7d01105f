// Decides how a node behaves depending on whether it runs alone, for a service, or inside a service's process.
import type { Registry } from '@muster/metrics';
import type { Executors, NodeRules, RunnerChild } from '@muster/worker';
import type { StorageOptions } from '@muster/actor/node';

/** The parts that a node gets from the service in whose process it runs. @internal */
export interface Embedding {
  /** The executors were started first, since their jobs decide where the node keeps its data. */
  readonly executors: Executors;
  readonly metrics: Registry;
  readonly startRunner: () => RunnerChild;
}

interface StartContext extends Pick<StorageOptions, 'copies' | 'logs'> {
  readonly embedding?: Embedding;
  readonly hasService?: boolean;
}

/**
 * Derives a node's rules from how it was started: alone, for a service, or inside one. Code below this folder sees
 * only the rules.
 */
export function rulesOf({ embedding, hasService, copies, logs }: StartContext): NodeRules {
  const hasCopies = copies !== undefined && logs?.kind === 'postgres';
  if (embedding === undefined) return { wakesActors: !hasService, hasCopies };
  return {
    executors: embedding.executors,
    registry: embedding.metrics,
    wakesActors: !hasService,
    hasCopies,
    // Nothing would restart a node inside a service, so it must not end by itself.
    endsWithPool: false,
    allowsDrain: false,
    expectsOtherState: logs?.kind !== 'memory',
  };
}
