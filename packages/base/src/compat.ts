import { ClusterError } from './cluster-error.ts';
import { serviceEnvironment } from './service-environment.ts';

export const compatVariable = 'MUSTER_COMPAT';

/** Where programs of 0.4 and of 0.5 rely on opposite things. Each is false by default. The list is closed: a new difference needs an option. */
export interface Compat {
  readonly skipsExitListeners: boolean;
  /** Jobs that compute do not wait for a free processor. */
  readonly oversubscribes: boolean;
  /** A durable actor of `Cluster.local` runs in the copy that calls it. */
  readonly actorsFollowCaller: boolean;
  /** A drain also waits for results that have been read. */
  readonly awaitsHeldResults: boolean;
  /** `unknown_job` uses up no attempt, even if no deployment is under way. */
  readonly excusesUnknownJobs: boolean;
  /** Concurrent streams of an actor beyond `mailbox.size` wait, as its concurrent calls do. */
  readonly queuesStreams: boolean;
  /** Events wait behind a failed one, also while others succeed. */
  readonly holdsEvents: boolean;
}

/**
 * What the environment asks for now. Call it when something starts, and pass the answer on.
 * @throws ClusterError `bad_options`
 */
export function readCompat(): Compat {
  const value = serviceEnvironment()[compatVariable] ?? '';
  const isOld = value === '0.4';
  if (!isOld && value !== '') {
    const text = `${compatVariable} must be "0.4"; got "${value}". Unset it for the default behaviour.`;
    throw new ClusterError('bad_options', text, { detail: compatVariable });
  }
  return {
    skipsExitListeners: isOld,
    oversubscribes: isOld,
    actorsFollowCaller: isOld,
    awaitsHeldResults: isOld,
    excusesUnknownJobs: isOld,
    queuesStreams: isOld,
    holdsEvents: isOld,
  };
}
