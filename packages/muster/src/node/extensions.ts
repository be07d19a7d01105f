/** Adds actors and queues to a node as extensions. The layers below this folder do not know which extensions exist. */
import { ActorExtension, loadLogCode } from '@muster/actor/node';
import { QueueExtension } from '@muster/queue/node';
import type { BaseNodeOptions, CoreOptions, NodeParts } from '@muster/worker';
import type { StorageOptions } from '@muster/actor/node';
import { forkRunner } from './programs.ts';
import type { Embedding } from './rules.ts';

/** Options of `startNode`. */
export interface NodeOptions extends BaseNodeOptions, StorageOptions {
  /** The node ends with a service that wakes its actors, so it needs no runner for that. @internal */
  readonly hasService?: boolean;
  /** The node ends with a command, and takes over from no service. @internal */
  readonly isOfCommand?: boolean;
  /** The node runs in the process of its service. @internal */
  readonly embedding?: Embedding;
}

type Extensions = readonly [ActorExtension, QueueExtension];

/** The delay in ms before the rest of the extensions' code is loaded, so that it does not slow the node's start. */
const lateCodeMs = 1_000;

/**
 * Creates the extensions of a node from its options.
 * @throws ClusterError `bad_options` if the stores of actors cannot be used
 */
export async function extend(options: CoreOptions & NodeOptions, node: NodeParts): Promise<Extensions> {
  const actors = new ActorExtension({ ...node, places: options }, async (host) =>
    (await import('@muster/actor/agent')).openActors(options, host, node),
  );
  // A mistake in the options of such a store must stop the start.
  if (typeof options.snapshots === 'object') await actors.load();
  const startRunner = options.embedding?.startRunner ?? forkRunner;
  return [actors, new QueueExtension({ ...options, startRunner }, node, actors)];
}

/**
 * Loads the rest of the extensions' code soon after the start. If it were loaded on first use (a reload brings the
 * first actor, or a draining peer sends a log), another build might be installed by then. A service whose node keeps no
 * state skips this, to save memory.
 */
export function loadLater(
  options: CoreOptions & StorageOptions,
  { clock }: NodeParts['jobs'],
  [, queues]: Extensions,
): void {
  if (options.rules?.expectsOtherState === false) return;
  const loadLogs = (): void => loadLogCode(options.logs?.kind ?? 'lmdb');
  // If that fails, the first use says why.
  clock.after(lateCodeMs, () => void queues.loadAnyway(lateCodeMs).then(loadLogs, loadLogs));
}
