// The interfaces through which the handlers of requests (`requests.ts`) see their node.

import type { Clock, Constants, LogLevel, NodeFacts, Peer } from '@muster/rexi';
import type { Executors } from '../../contract/executor.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { Labels } from '../labels.ts';
import type { Lanes } from '../lanes/lanes.ts';
import type { Objects } from '../objects.ts';
import type { Sessions } from '../sessions.ts';
import type { ChildInfo } from '../../supervisor/spec.ts';

/** The functions of a node that operators can use. */
export interface Shell {
  /** Refuses new jobs, gives running ones `ms` to finish, and then ends the node. */
  drain(ms: number): void;
  /** Reloads the jobs module. @throws ClusterError `unavailable` if it fails; the old module then stays in use. */
  reload(): Promise<void>;
  reloadFailure?(): string | undefined;
  secrets?(): NodeFacts['secrets'];
  /** The node's options as plain values, including defaults but without secrets. */
  config(): Readonly<Record<string, unknown>>;
  /** The parts of the node. Absent: they are not supervised. */
  tree?(): readonly ChildInfo[];
  /** The log level. A change applies to the next line. */
  readonly log: { level: LogLevel };
}

/** A node's agent as requests see it. */
interface RequestedAgent {
  readonly id: string;
  readonly incarnation: string;
  readonly labels: Labels;
  readonly jobs: Jobs;
  /** Number of open links by role. */
  readonly links: Record<string, number>;
  /** The other ends of all open links. */
  readonly peers: readonly Peer[];
}

/** The parts of a node that requests can access. */
export interface RequestedNode {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly agent: RequestedAgent;
  readonly sessions: Sessions;
  readonly lanes: Lanes;
  readonly executors: Executors;
  readonly objects: Objects;
  readonly shell: Shell;
  /** When the node started, on its clock. */
  readonly began: number;
  /** Records an event of the node. */
  readonly note: (event: string, facts: Record<string, unknown>) => void;
}
