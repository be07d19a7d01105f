// The interface by which a draining node lets its extensions, such as actors, move their work elsewhere.

/** A part of a node that must hand something over before the node ends. */
export interface HandOver {
  /** Its name in the log. */
  readonly name: string;
  /**
   * Called once, when the node starts to drain. Running jobs continue. Resolves when everything was handed over. The
   * rest is lost at the deadline.
   */
  handOver(drain: Draining): Promise<void>;
}

/** A running drain. */
export interface Draining {
  /** Resolves when no job runs and all output was sent. */
  readonly quiet: Promise<void>;
  /** Aborted when a hand-over must stop waiting for running jobs, to finish in time. */
  readonly late: AbortSignal;
  /** Aborted when the time for the drain is over. */
  readonly deadline: AbortSignal;
}
