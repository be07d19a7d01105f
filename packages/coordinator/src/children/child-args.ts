import type { RequestSpec } from '../request/request-spec.ts';

/**
 * Packed arguments of a request that a job made. They are forwarded unchanged, and their type marks the request as one
 * of a job.
 */
export class ChildArgs {
  readonly packed: Uint8Array;
  readonly onCast: RequestSpec<never>['onCast'];

  constructor(packed: Uint8Array, onCast: ChildArgs['onCast']) {
    this.packed = packed;
    this.onCast = onCast;
  }
}
