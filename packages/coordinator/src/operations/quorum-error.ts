import type { Trace } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { MissingPart, PartReply } from '../contract/results.ts';
import { listed } from '../request/exit-error.ts';
import type { QuorumState } from './quorum.ts';
import { resultOf } from './quorum.ts';

/** Too few replicas gave the same answer. */
export class QuorumError extends ClusterError {
  override readonly name: string = 'QuorumError';
  /** All answers. */
  readonly replies: readonly PartReply<unknown>[];
  /** Replicas without an answer, with their errors. */
  readonly parts: readonly MissingPart[];
  /** Whether a failed replica may answer on a retry. */
  override readonly retryable: boolean;

  /** Compares names, because a job may catch an error that was rebuilt in a process without this class. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof ClusterError && value.name === 'QuorumError';
  }

  constructor(job: string, { read, copies, groups, missing }: QuorumState<unknown>, trace: Trace | undefined) {
    const agreed = resultOf({ read, copies, groups, missing })?.agreed ?? 0;
    const replies = groups.flatMap((group) => group.replies);
    const failed = missing.map(({ error }) => `${error.node ?? 'a replica'}: ${error.text}`);
    const why = failed.length === 0 ? '' : ` No answer from ${listed(failed, 3)}`;
    const text = `${read} equal answers from ${copies} replicas are needed, but only ${agreed} of the ${replies.length} answers agree.${why}`;
    super('incomplete', text, { job, trace, cause: missing[0]?.error });
    this.replies = replies;
    this.parts = missing;
    this.retryable = missing.some(({ error }) => error.retryable);
  }
}
