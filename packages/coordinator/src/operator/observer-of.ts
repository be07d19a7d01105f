// Gives the dashboard an observer or operator for the nodes of a cluster handle, and signals for that handle's end.
import { coordinatorOf } from '../children/direct-cast.ts';
import { isNodeSource } from '../members/node-source.ts';
import { operate, type Operator } from './operator.ts';
import type { OperatingRole } from './options.ts';

/**
 * An observer of the nodes of a cluster handle, and a signal that is aborted when that handle begins to shut down or close. Undefined: the
 * handle does not suffice, because an observer needs its own certificate and its own source of nodes.
 */
export function observerOf(
  cluster: object,
  role: OperatingRole = 'observer',
): { readonly observer: Operator; readonly leaving: AbortSignal } | undefined {
  const coordinator = coordinatorOf.get(cluster);
  // The stand-in for a cluster has no nodes while a framework builds the service.
  if (coordinator === undefined)
    return Reflect.get(cluster, Symbol.for('muster.observer')) as ReturnType<typeof observerOf>;
  const { nodes, secret, secretFile, tls, constants = {} } = coordinator.options;
  if (tls !== undefined || isNodeSource(nodes)) return undefined;
  const addresses = nodes.flatMap((node) => [node].flat().slice(0, 1));
  const observer = operate({ nodes: addresses, secret, secretFile, constants, role });
  return { observer, leaving: coordinator.leaving.signal };
}

/** A signal that is aborted by `shutdown()` of a cluster handle, but not by its `close()`. */
export function shutdownOf(cluster: object): AbortSignal | undefined {
  return coordinatorOf.get(cluster)?.shuttingDown.signal;
}
