import { ClusterError } from '@muster/rexi';
import type { Failure } from './executor.ts';

/** An error of user code that keeps a job from starting, such as one in an actor's `init`. */
export class Crash extends ClusterError {
  /** That error, packed. */
  readonly thrown: Uint8Array;

  constructor({ message, error }: Pick<Failure, 'message' | 'error'>) {
    super('job_failed', message);
    // The bytes belong to the socket's buffer.
    this.thrown = Uint8Array.from(error);
  }
}
