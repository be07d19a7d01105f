// `QueueError` and its codes.
import { explained, hideRetryable, MusterError } from '@muster/base';

/** The closed list of a queue's error codes. `says` describes the error, and `todo` is advice. */
export const queueCodes = {
  unknown_queue: {
    says: 'there is no such queue',
    todo: 'Export it from the jobs module: export const NAME = queue().',
  },
  unknown_job: { says: 'no node of the queue has this job', todo: 'Correct its name, or deploy the job first.' },
  full: {
    says: 'the queue is full',
    todo: 'Try again later, retry or remove failed jobs, add nodes, or raise maxJobs or maxBytes.',
  },
  id_taken: { says: 'a job of another name has this id', todo: "Put the job's name into its id." },
  deadlock: { says: 'the wait could never end', todo: 'Do not wait for that job, or give it another unique name.' },
  not_found: { says: 'the queue does not have the job', todo: 'Check the id, or keep finished jobs for longer.' },
  failed: { says: 'the job has failed', todo: 'See its attempts with get(id), and run it again with retry(id).' },
  cancelled: { says: 'the job was cancelled', todo: 'Run it again with retry(id), if you want to.' },
  timeout: { says: 'the time to wait is over', todo: 'The job is not affected: wait again, or cancel it.' },
  unavailable: { says: 'the queue cannot be reached', todo: 'See the cause, and try again later.' },
  unsupported: { says: 'the node of the queue is too old for that', todo: 'Upgrade the nodes.' },
  lost: {
    says: "the queue's store no longer has a value",
    todo: 'Let the store evict nothing, and add the job again.',
  },
  storage: { says: "the queue's store or inbox has failed", todo: 'See the cause, and check its options.' },
} as const;

/** The `code` of a `QueueError`. */
export type QueueErrorCode = keyof typeof queueCodes;

const retryable: ReadonlySet<QueueErrorCode> = new Set(['full', 'timeout', 'unavailable', 'storage']);

/** Every failure of a queue, except wrong options and values: those are a `ClusterError`, as in a call. */
export class QueueError extends MusterError<QueueErrorCode> {
  override readonly name: string = 'QueueError';
  /** The job that it is about. After `unavailable` from `add`, `get(id)` says whether the job was added. */
  readonly id: string | undefined;

  constructor(
    code: QueueErrorCode,
    detail: string,
    context: { readonly id?: string | undefined; readonly cause?: unknown } = {},
  ) {
    super(code, explained(queueCodes[code], detail.replace(/\.$/, ''), [context.id && `job ${context.id}`]), context);
    hideRetryable(this, retryable.has(code));
    this.id = context.id;
  }
}
