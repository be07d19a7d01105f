// The options of `dashboard()`, and the roles of its visitors.
import type { IncomingMessage } from 'node:http';
import type { Clock } from '@muster/base';
import type { ServiceCluster } from './service/cluster.ts';
import type { Workflows } from './service/run-actions.ts';
import type { Actions, Source } from './source.ts';

/** The role of a visitor. `operator` may also take actions, and sees the data of jobs. */
export type Role = 'observer' | 'operator';

/** The visitor, as `may` has identified them. */
export interface Person {
  readonly role: Role;
  /** For the log of the nodes. */
  readonly name?: string;
}

type Admission = Role | Person | false | null | undefined;

/** Options of `dashboard`. */
export interface DashboardOptions {
  /**
   * Looks at the nodes: `operate({ nodes, roleKey })` with the key of an observer. Default: the page looks at the nodes of `cluster`, and closes
   * with it. That needs `Cluster.local`, or a list of addresses without TLS.
   */
  readonly observer?: Source;
  /** Changes them: `operate` with the key of an operator. Default: one for the nodes of `cluster`, under the same conditions as `observer`. */
  readonly operator?: Actions;
  /** The cluster of this service: the page then also shows its requests, and the pipelines and runs that it can reach, and operators can change its queues and workflows. Default: none. */
  readonly cluster?: ServiceCluster;
  /**
   * Returns the `Engine` of a workflow with its steps registered, or undefined, so that operators can resume it. It is called for each look
   * at a workflow, and must not execute it. Default: only workflows of queued jobs can be resumed.
   */
  readonly workflows?: Workflows;
  /**
   * The role of the visitor, by your own login. Any other answer, and an error, give a 404. For an open page it is asked again every 2 s.
   */
  readonly may: (request: IncomingMessage | Request) => Admission | Promise<Admission>;
  /** The names by which browsers may ask for the page, beside those of loopback and `publicUrl`. Others get a 421. Default: any name. */
  readonly hosts?: readonly string[];
  /** Observers too see the arguments, results, progress, log lines and keys of jobs. Default: only operators do. */
  readonly showJobData?: boolean;
  /** Redacts the message of a failure, the key of an actor, and the data of a job as text. They may hold personal data. Default: all of it is shown. */
  readonly format?: (message: string) => string;
  /**
   * Asks nodes every 10 s while no page is open, so that the last hour has no gaps. Default: nodes are asked only while a page is
   * open.
   */
  readonly always?: boolean;
  /** The address of the page, if a proxy changes the header `Host`. Default: what the browser asks for. */
  readonly publicUrl?: string;
  /** The address of Grafana, if it has the dashboard of `monitoring/`: charts then link to their longer history. Default: no links. */
  readonly grafana?: string;
  /** For tests and simulation. */
  readonly seams?: { readonly clock?: Clock };
}
