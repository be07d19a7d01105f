import type { Registry } from '@muster/metrics';
import type { StorageOptions } from '../actor/options.ts';
import type { Executors } from '../contract/executor.ts';
import type { NodeRules, RunnerChild } from '../node/options.ts';

/** What a node gets from the service in whose process it runs. @internal */
export interface Embedding {
  /** They were started first, since their jobs decide where the node keeps its data. */
  readonly executors: Executors;
  readonly metrics: Registry;
  readonly startRunner: () => RunnerChild;
}

interface Place extends Pick<StorageOptions, 'copies' | 'logs'> {
  readonly embedding?: Embedding;
  readonly hasService?: boolean;
}

/** Turns who has started a node into what it does. Nothing below this folder knows the former. */
export function rulesOf({ embedding, hasService, copies, logs }: Place): NodeRules {
  const hasCopies = copies !== undefined && logs?.kind === 'postgres';
  if (embedding === undefined) return { wakesActors: !hasService, hasCopies };
  return {
    ...embedding,
    registry: embedding.metrics,
    wakesActors: !hasService,
    hasCopies,
    // Nobody would restart it.
    endsWithPool: false,
    allowsDrain: false,
    expectsOtherState: logs?.kind !== 'memory',
  };
}
