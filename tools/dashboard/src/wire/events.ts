/**
 * The types of the events that the server pushes to the page. Timestamps are milliseconds on the server's own clock, whose
 * present value is in each message, so that nothing depends on the browser's clock.
 */

import type { Refusals } from './actions.ts';

/** How well something is: `note` needs no action, `warn` needs some soon, `bad` at once. */
export type Level = 'good' | 'note' | 'warn' | 'bad';

/** The views of the page. */
export type View =
  | 'overview'
  | 'tasks'
  | 'jobs'
  | 'errors'
  | 'clean-up'
  | 'requests'
  | 'pipelines'
  | 'queues'
  | 'runs'
  | 'events'
  | 'streams'
  | 'actors'
  | 'objects'
  | 'tree'
  | 'node';

/** Something that an operator should know, with the view that shows more. */
export interface Problem {
  readonly level: Exclude<Level, 'good'>;
  readonly text: string;
  /** An explanation, or what to do. */
  readonly hint?: string | undefined;
  readonly view: View;
  /** The name of the node that it is about. */
  readonly node?: string | undefined;
}

/** `lost`: it does not answer. `asked`: it was not reached yet. */
export type NodeState = 'up' | 'draining' | 'lost' | 'asked';

/** A node on the map. */
export interface NodeSample {
  readonly address: string;
  /** Its name; the address while that is not known. */
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly state: NodeState;
  readonly level: Level;
  /** The problem, in a sentence. */
  readonly trouble?: string | undefined;
  /** Since when it does not answer. Nobody knows whether its jobs have run for longer. */
  readonly lostAt?: number | undefined;
  /** Jobs that run, and that wait for a slot. */
  readonly running: number;
  readonly waiting: number;
  /** Executors with jobs, and how many there may be. Undefined: the node has not answered. */
  readonly busy?: number | undefined;
  readonly most?: number | undefined;
  /** Jobs of the last minute, with a value and without. */
  readonly done?: number | undefined;
  readonly failed?: number | undefined;
  /** Resident bytes of its executors, and how many processors they use. */
  readonly memory?: number | undefined;
  readonly cpu?: number | undefined;
  readonly sessions: number;
  readonly version?: string | undefined;
  readonly release?: string | undefined;
  readonly reloadFailure?: string | undefined;
  readonly uptime: number;
}

/** The whole cluster. */
export interface Totals {
  readonly running: number;
  readonly waiting: number;
  /** Of the last minute. */
  readonly done: number;
  readonly failed: number;
  /** Failed attempts since the nodes were started. */
  readonly allFailed: number;
  /** Busy executors, and how many there may be. */
  readonly busy: number;
  readonly most: number;
}

/** The event `look`: the present state. */
export interface ClusterSample {
  readonly now: number;
  readonly level: Level;
  readonly problems: readonly Problem[];
  readonly totals: Totals;
  readonly nodes: readonly NodeSample[];
  /** Views of features that no node has. */
  readonly unused: readonly View[];
}

/** The event `hello`, the first one. */
export interface Hello {
  /** Identifies one incarnation of the server. Data from another one is void. */
  readonly server: string;
  readonly now: number;
  readonly role: 'observer' | 'operator';
  readonly refusals: Refusals;
  /** Whether the page belongs to a service, and shows what only that knows. */
  readonly isInService: boolean;
  /** The address of Grafana, with a slash at its end. */
  readonly grafana?: string | undefined;
  /** Whether somebody is logged in, and can log out. */
  readonly name?: string | undefined;
}

/** The kinds of entries in the task stream. */
export const barKind = { job: 0, parked: 1, share: 2 } as const;
/** How a job has ended: with a value, without one, or because nobody wanted it any more. */
export const outcome = { running: 0, done: 1, failed: 2, dropped: 3 } as const;
/** How many numbers make up one entry of the task stream. */
export const barWidth = 7;

/** The event `bars`: the newest of the task stream. */
export interface Bars {
  readonly now: number;
  /** If true, `bars` begins with all running jobs, and the page discards its earlier entries. */
  readonly isFirst: boolean;
  /** Before this moment, jobs are missing. Absent: as before. */
  readonly since?: number | undefined;
  /** Executors that are new to the page: number of the row, name of the node, id of the executor. */
  readonly rows: readonly (readonly [row: number, node: string, executor: number])[];
  /** Names of jobs that are new to the page, with their numbers. */
  readonly jobs: readonly (readonly [job: number, name: string])[];
  /**
   * `barWidth` numbers for each entry. A job: kind, id, row, job, start, ms (-1: it runs), outcome. It comes again with the same id
   * when it ends. Time parked: kind, 0, row, job, start, ms, 0. A share, for many short jobs: kind, failed, row, job, start, busy ms,
   * jobs; it covers 100 ms.
   */
  readonly bars: readonly number[];
}
