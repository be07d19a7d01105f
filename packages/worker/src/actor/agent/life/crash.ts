import { ClusterError, ValueCodec } from '@muster/rexi';
import type { Failure } from '../../../contract/executor.ts';

/** The end of an actor by an error outside of its messages, such as one in `init`. */
export class Crash extends ClusterError {
  /** That error, packed. */
  readonly thrown: Uint8Array;

  constructor({ message, error }: Pick<Failure, 'message' | 'error'>) {
    super('job_failed', message);
    // The bytes belong to the socket's buffer.
    this.thrown = Uint8Array.from(error);
  }
}

/** What the actor's own code has contributed to this end of its supervisor. Undefined: nothing, as when its log is away. */
export function crashBehind({ cause, text }: ClusterError, isAtStart: boolean): Crash | undefined {
  if (cause instanceof Crash) return cause;
  // An `init` that hangs or ends its process has thrown nothing.
  const isSilent = cause === undefined || (cause instanceof ClusterError && cause.code === 'executor_lost');
  return isAtStart && isSilent
    ? new Crash({ message: text, error: new ValueCodec().pack(new Error(text)) })
    : undefined;
}
