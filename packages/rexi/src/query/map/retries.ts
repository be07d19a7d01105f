import type { ErrorCode } from '@muster/base';

export type Retries = { readonly [Code in ErrorCode]?: number };

/** Who does the retries that a map was asked for. */
interface Shares {
  /** The map repeats an item whose job has thrown. A call would ask every node for each retry. */
  readonly thrown: number;
  readonly ofCall: Retries | undefined;
  /** A batch only goes to another node if its own is lost or does not take it. */
  readonly ofBatch: Retries;
}

export function retriesOf(retry: Retries = {}): Shares {
  const { job_failed: thrown = 0, ...others } = retry;
  // No attempt ends with `closed`. It only makes the call refuse a job that is not idempotent, before anything runs.
  const check = Object.values(retry).some((times) => times > 0) ? { closed: 1 } : {};
  const never = Object.fromEntries(Object.entries(others).filter(([, times]) => times === 0));
  const ofCall = { ...others, ...check };
  return {
    thrown,
    ofCall: Object.keys(ofCall).length === 0 ? undefined : ofCall,
    ofBatch: { ...never, executor_lost: 0, timeout: 0, ...check },
  };
}
