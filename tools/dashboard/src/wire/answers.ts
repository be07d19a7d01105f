/**
 * The types of the server's answers to the page's requests. Timestamps are milliseconds on the server's clock, as in the events.
 */
import type { ClusterLoad } from '@muster/coordinator';
import type { RequestPlan } from '@muster/coordinator';
import type { QueueStats } from '@muster/queue';
import type { QueueOverview, SeenJob, SelectedJob } from '@muster/queue/client';
import type { FailureFacts, FailureGroup, JobFacts, NodeEvent, ObjectFacts } from '@muster/rexi';
import type { ObjectServerCoreStats } from '@muster/store';

/** Lists say how many entries they have left out, and which nodes did not answer. */
export interface Listed<T> {
  readonly now: number;
  readonly list: readonly T[];
  readonly more: number;
  readonly missing: readonly Missing[];
}

export interface Missing {
  readonly node: string;
  readonly why: string;
}

/** The answer of one node. */
export interface OfNode<T> {
  readonly value?: T | undefined;
  readonly missing: readonly Missing[];
}

/** A value with the name of the node that it came from. */
export type At<T> = T & { readonly node: string };
export type JobInfo = At<JobFacts>;
export type ObjectsInfo = At<ObjectFacts>;

/** The details of one bar. */
export interface BarFacts extends Pick<NodeEvent, 'code' | 'cause' | 'trace' | 'ms'> {
  readonly ref: string;
  readonly job: string;
  readonly node: string;
}

/** The last hour, a point each 5 s. Columns of the same length. */
export interface History {
  readonly now: number;
  readonly at: readonly number[];
  readonly running: readonly number[];
  readonly waiting: readonly number[];
  readonly done: readonly number[];
  readonly failed: readonly number[];
  readonly busy: readonly number[];
}

/** A job that had to end early, or all jobs of a lost service at a node. */
export interface CleanUp {
  readonly at: number;
  readonly node: string;
  /** Its cause. */
  readonly cause: string;
  /** The time from the kill until nothing was left. */
  readonly ms: number;
  /** How many jobs. */
  readonly jobs: number;
  /** The name of the job; undefined for all jobs of a service. */
  readonly job?: string | undefined;
}

/** A group of failures over all nodes. */
export interface ErrorInfo extends FailureGroup {
  readonly nodes: readonly string[];
}

/** One failure in full. */
export interface FailureInfo {
  /** Undefined: its node no longer has it, or does not answer. */
  readonly failure?: At<FailureFacts> | undefined;
  /** The last 200 failed attempts of the same request, queued job or checkpoint, the oldest first. */
  readonly attempts: readonly At<Pick<FailureFacts, 'ref' | 'code' | 'message' | 'age' | 'attempt'>>[];
}

/** A request of the service that shows the page. Without an outcome, it is under way. */
export interface RequestInfo extends Omit<RequestPlan, 'trace' | 'toString'> {
  readonly trace?: string | undefined;
  /** When it was made. */
  readonly at: number;
}

/** The load of the service, and the memory that its streams may use. */
export type ServiceLoad = ClusterLoad;

/** A stage of a pipeline: how many rows it has done, and how many wait for it. */
export interface StageInfo {
  readonly task: string;
  readonly ready: number;
  readonly claimed: number;
  readonly done: number;
  /** Rows that failed too often, and why the last of them did. */
  readonly aside: number;
  readonly reason?: string | undefined;
  /** How long the oldest ready row has waited, in ms. */
  readonly lag: number;
}

export interface PartitionInfo {
  readonly catalog: string;
  readonly partition: string;
  readonly rows: number;
  /** Rows that are being written, and cannot be read yet. */
  readonly writing: number;
  readonly bytes: number;
  readonly isFinished: boolean;
  /** Rows that all stages have done and nobody has removed. */
  readonly left: number;
  readonly stages: readonly StageInfo[];
}

/** A queue of background jobs. The times of its jobs and schedules are milliseconds since 1970. */
export interface QueueInfo extends QueueStats {
  readonly name: string;
  /** The number of all schedules, of which `schedules` has the next ones. */
  readonly scheduled: number;
  /** The latest first. */
  readonly failures: readonly SeenJob[];
  readonly history: Readonly<Record<'at' | 'waiting' | 'delayed' | 'running' | 'failed', readonly number[]>>;
}

export type { QueueOverview, SeenJob };

/** A topic of `muster/stream` that the service sends to or reads. The numbers count from its start. */
export interface TopicInfo {
  readonly topic: string;
  readonly sent: number;
  readonly received: number;
  readonly acknowledged: number;
  readonly retried: number;
  /** Events that went to the dead letters. */
  readonly dead: number;
  readonly groups: readonly GroupInfo[];
}

/** Consumers of the service that share events, or one that gets all of them. */
export interface GroupInfo {
  readonly group?: string | undefined;
  readonly consumers: number;
  /** Events that the whole group has not acknowledged. Undefined: the broker does not answer. */
  readonly behind?: number | undefined;
}

/** The object server behind a store of the service. */
export interface ObjectServerInfo {
  readonly store: string;
  /** Undefined: it does not answer. */
  readonly stats?: ObjectServerCoreStats | undefined;
}

/** The answer to an action. */
export interface Done {
  readonly text: string;
}

/** The answer to the action `select-jobs`. */
export interface Selected {
  readonly jobs: readonly SelectedJob[];
}

/** The answer to the action `change-jobs`. */
export interface Changed {
  readonly count: number;
}
