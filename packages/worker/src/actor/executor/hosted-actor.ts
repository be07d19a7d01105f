import type { Resident } from '../../executor/host.ts';

/** An actor, as its parts see it. */
export interface HostedActor extends Resident {
  readonly key: string;
  /** Its packed state is about to be replaced. */
  stores(before: Uint8Array, after: Uint8Array): void;
}
