import type { Resident } from '../../executor/host.ts';

/** The interface through which an actor's helper classes use its task. */
export interface HostedActor extends Resident {
  readonly key: string;
}
