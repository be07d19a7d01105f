import type { Resident } from '@muster/worker/extension';

/** The interface through which an actor's helper classes use its task. */
export interface HostedActor extends Resident {
  readonly key: string;
}
