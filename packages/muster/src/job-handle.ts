// The type of `ctx.cluster`: the part of `Cluster` that a job may use.
import type { ActorHandle, ActorOf } from '@muster/actor';
import type { Cluster } from './cluster/cluster.ts';
import type { ClusterJobs, QueuedJobs } from './cluster/typed.ts';
import type { Queue, QueueHandleOptions } from '@muster/queue/client';

/** The methods that a job can call on its cluster. */
type Verb =
  | 'call'
  | 'hedged'
  | 'quorum'
  | 'all'
  | 'broadcast'
  | 'stream'
  | 'scatter'
  | 'cover'
  | 'merge'
  | 'unordered'
  | 'groups'
  | 'reduce'
  | 'map';

/** `cluster.actors` without subscriptions. */
type Callable<Kinds> = {
  readonly [Name in keyof Kinds]: Kinds[Name] extends (...given: infer Given) => infer Actor
    ? (...given: Given) => Actor
    : never;
};

interface JobRequests<Jobs> extends Pick<Cluster, Verb> {
  /** The jobs of `typeof jobs`, by name. */
  // oxlint-disable-next-line typescript/no-explicit-any -- where nothing is known of the jobs, any may be asked for
  readonly jobs: unknown extends Jobs ? any : ClusterJobs<Jobs>;
  /** The actors of `typeof jobs`, by kind and key. Their handlers are methods. */
  // oxlint-disable-next-line typescript/no-explicit-any -- as for `jobs`
  readonly actors: unknown extends Jobs ? any : Callable<Cluster<Jobs>['actors']>;
  /** The queue of this name. Jobs that are added to it outlive this one. */
  // oxlint-disable-next-line typescript/no-explicit-any -- as for `jobs`
  queue(name: string, options?: QueueHandleOptions): Queue<unknown extends Jobs ? any : QueuedJobs<Jobs>>;
  /** The actor of this kind and key, to be asked for values and rows. */
  actor<A = unknown>(
    kind: string,
    key: string,
    options?: { readonly node?: string },
  ): Omit<ActorOf<A>, Exclude<keyof ActorHandle, 'kind' | 'key' | 'delete'>>;
}

// The worker declares the interface, but may not import the coordinator's types.
declare module '@muster/worker/jobs' {
  interface JobHandle<Jobs> extends JobRequests<Jobs> {}
}

export type { JobHandle } from '@muster/worker/jobs';
