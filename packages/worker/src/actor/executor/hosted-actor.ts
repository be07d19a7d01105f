import type { Resident } from '../../executor/host.ts';

/** An actor, as its parts see it. */
export interface HostedActor extends Resident {
  readonly key: string;
}
