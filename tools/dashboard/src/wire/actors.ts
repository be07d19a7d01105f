import type { ActorFacts } from '@muster/rexi';
import type { At, Listed } from './answers.ts';

export type ActorInfo = At<ActorFacts>;

/** A page of actors. */
export interface ActorPage extends Listed<ActorInfo> {
  /** The `page` of the query for the next one. Undefined: this is the last. */
  readonly next?: string | undefined;
}
