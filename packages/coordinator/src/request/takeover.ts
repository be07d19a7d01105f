import type { OpenRequest } from '../hub/incarnation.ts';
import type { ClusterNode } from '../session/node.ts';

/** A cast that has left. */
export interface SentCast {
  readonly node: ClusterNode;
  readonly counter: number;
  /** When it left. */
  readonly at: number;
}

/** A call that was admitted, and that a request takes over. */
export interface Takeover {
  /** What the incarnation knows it as. */
  readonly entry: OpenRequest;
  readonly began: number;
  /** Whether its node was up and had the job, so that there was nothing to wait for. */
  readonly hasBegun: boolean;
  /** Undefined: its cast has not left. */
  readonly sent: SentCast | undefined;
}
