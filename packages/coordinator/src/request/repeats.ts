// A call runs at most once. These two decisions say when that allows another attempt: the job may run twice, or the last attempt did not
// run it. Otherwise only the caller's `retry` does.
import type { ClusterError } from '@muster/base';
import { isOwnName } from '@muster/rexi';
import type { JobCatalog } from '../members/job-catalog.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { RequestSpec } from './request-spec.ts';

/** Whether an attempt that may have begun is repeated without the caller's `retry`. */
export function isRepeatable(
  { job, isKeyed, isOrder, isReducer }: Pick<RequestSpec<unknown>, 'job' | 'isKeyed' | 'isOrder' | 'isReducer'>,
  { map, nodes = [], range }: Partial<Pick<PartSpec, 'map' | 'nodes' | 'range'>>,
  jobs: Pick<JobCatalog, 'declares' | 'writes'>,
): boolean {
  // An actor recognises a key that it has seen. The others run none of the user's jobs.
  if (isKeyed === true || isOrder === true || isReducer === true || isOwnName(job)) return true;
  if (jobs.writes(job)) return false;
  // Shards whose ranges overlap are replicas of each other.
  const readsReplica = map !== undefined && (nodes.length > 1 || range !== undefined);
  return readsReplica || jobs.declares(job, 'idempotent') || jobs.declares(job, 'resumable');
}

/** Whether the error proves that the job has not begun. A lost node or executor proves nothing. */
export function isRefusal({ code, detail }: Pick<ClusterError, 'code' | 'detail'>): boolean {
  switch (code) {
    case 'unreachable':
    case 'unknown_job':
    case 'version_mismatch':
    case 'poisoned':
      return true;
    // The job ran until the time limit of a drain.
    case 'maintenance':
      return detail !== 'drain';
    // Its value did not fit, or its executor could not wait for its child jobs.
    case 'overloaded':
      return detail !== 'objects' && detail !== 'parents';
    // Its lane went down while it ran.
    case 'unavailable':
      return detail !== 'lane-kill';
    case 'not_serializable':
      return detail === 'args';
    default:
      return false;
  }
}
