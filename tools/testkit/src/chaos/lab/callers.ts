// Decides whether the caller of a job in a chaos lab is still alive and still wants it. If not, the job is an orphan.
import { workHandler } from '@muster/rexi';
import type { CoordinatorProcess } from '../coordinator/coordinator-process.ts';
import type { Child } from '../process/child.ts';
import type { Proxy } from '../proxy/proxy.ts';
import type { Line, NodeProcess } from './node-process.ts';

/** Why a job, process or object is no longer wanted. */
export interface Loss {
  readonly why: 'its agent is gone' | 'its coordinator is gone' | 'its job is gone' | 'its request is gone';
  /** When that happened, in ms since the epoch. Undefined: the lab has not seen it. */
  readonly since?: number | undefined;
}

/** The callers of jobs in a lab. Their state decides whether a running job is an orphan. */
export interface Callers {
  readonly coordinators: readonly CoordinatorProcess[];
  readonly proxies: ReadonlyMap<string, Proxy>;
  /** Whether all requests to services have ended. */
  readonly idle: boolean;
}

/** When a process was killed or has ended. Undefined: it runs. */
export function endOf({ killedAt, ending }: Child): number | undefined {
  return killedAt ?? ending?.at;
}

/**
 * Returns when a coordinator was lost, or undefined if it is alive. The proxy sees any coordinator hang up, even while
 * it hides that from the node.
 */
export function lossOfCaller(callers: Callers, node: NodeProcess, incarnation: string): Loss | undefined {
  const own = callers.coordinators.find((one) => one.incarnation === incarnation);
  const session = node.history.findLast(
    (line) => line['incarnation'] === incarnation && /^session-(?:opened|ended)$/.test(line.event),
  );
  const ended = session?.event === 'session-ended' ? session.at : undefined;
  const since = own === undefined ? (wireOf(callers, node, incarnation)?.hungUpAt ?? ended) : endOf(own);
  return since === undefined ? undefined : { why: 'its coordinator is gone', since };
}

/** Returns why the job of this `start` line is no longer wanted, or undefined if it still is. */
export function lossOfJob(callers: Callers, node: NodeProcess, { ref, job }: Line): Loss | undefined {
  const incarnation = String(ref).slice(0, 16);
  const loss = lossOfCaller(callers, node, incarnation);
  if (loss !== undefined) return loss;
  const own = callers.coordinators.find((one) => one.incarnations.some((each) => each.incarnation === incarnation));
  if (own !== undefined)
    return own.incarnation === incarnation && own.open > 0 ? undefined : { why: 'its coordinator is gone' };
  if (!callers.idle || String(job).endsWith(`.${workHandler}`)) return undefined;
  // The runner of background jobs reaches its own node without a proxy.
  const isOfService = wireOf(callers, node, incarnation)?.from.startsWith('queues-') === false;
  return isOfService ? { why: 'its request is gone' } : undefined;
}

function wireOf({ proxies }: Callers, { id }: NodeProcess, incarnation: string): Proxy['wires'][number] | undefined {
  const wires = proxies.get(id)?.wires.filter((one) => one.role === 'coordinator' && one.incarnation === incarnation);
  return wires?.find(({ open }) => open) ?? wires?.at(-1);
}
