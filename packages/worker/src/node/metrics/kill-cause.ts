import type { ErrorCode } from '@muster/rexi';

/** The causes that end a job before it is done, as metrics name them. */
export const killCauses = [
  /** The request is over, or its caller cancelled it. */
  'caller',
  'operator',
  /** The time of the request is over, or its coordinator has not answered for too long. */
  'deadline',
  /** The job has exceeded a limit, or broken a rule. */
  'limit',
  /** Its lane went down, because other jobs there keep killing their executors. */
  'lane',
  /** The node drains, and the time for that is over. */
  'drain',
  /** The service was killed, and its guardian has reported that. */
  'fence',
  /** Service and guardian were killed, and the kernel has closed their links. */
  'links',
  /** Nothing was heard from the service any more. */
  'lease',
  /** The service has given up this session, and has or will have another one. */
  'session',
] as const;

export type KillCause = (typeof killCauses)[number];

/** The cause of an early end. Without a reason, the coordinator requested it. */
export function killCauseOf(reason: { readonly code: ErrorCode; readonly detail: string } | undefined): KillCause {
  if (reason === undefined) return 'caller';
  const { code, detail } = reason;
  switch (code) {
    case 'killed':
      return detail.startsWith('operator') ? 'operator' : 'caller';
    case 'deadline':
    case 'timeout':
      return 'deadline';
    case 'unavailable':
      return 'lane';
    case 'maintenance':
      return 'drain';
    case 'fenced':
      return 'fence';
    case 'lease_lost':
      return 'lease';
    case 'down':
      return detail === 'closed links' ? 'links' : 'session';
    default:
      return 'limit';
  }
}
