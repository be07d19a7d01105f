// The parts of the agent's sessions and jobs that the actor extension may use.

import type { LinkEnd, Supports } from '@muster/rexi';
import type { JobEntry, Task } from './executor.ts';

/** The agent's `Session` as actors see it. */
export interface SessionView {
  readonly incarnation: string;
  /** Whether the coordinator supports a capability, on any link of the session. */
  readonly supports: Supports;
  /**
   * Whether it stands for another copy of the service. That copy shares the log store, so it neither searches for logs
   * nor sends a roster.
   */
  readonly isGuest?: boolean;
  /** How the link has ended. Undefined: it has not. */
  lostBy: LinkEnd['by'] | undefined;
}

/** The agent's `Job` as actors see it. */
export interface JobView {
  readonly session: SessionView;
  readonly entry: JobEntry;
  readonly task: Task;
  /** Why it ended early, unless its coordinator requested that. */
  lost: string | undefined;
  /** The handler of this message has ended, and only its output waits for the actor's log. */
  hasReturned: boolean;
  /** These three are as in the job table. A message from another copy has none. */
  readonly state?: string;
  readonly isOver?: boolean;
  readonly isAnswered?: boolean;
}
