import { ClusterError } from '@muster/rexi';
import type { Failure } from '../../contract/executor.ts';

/** The end of an actor by an error outside of its messages, such as one in `init`. */
export class Crash extends ClusterError {
  /** That error, packed. */
  readonly thrown: Uint8Array;

  constructor({ message, error }: Failure) {
    super('job_failed', message);
    // The bytes belong to the socket's buffer.
    this.thrown = Uint8Array.from(error);
  }
}
