// The return type of `Cluster.start`, which makes it a compile error to call a job whose second parameter is not a
// context. Jobs always get `ctx` as their second argument, so `gross(net, rate = 0.25)` would take it for its rate.
import type { Cluster } from '../cluster/cluster.ts';
import type { ClusterJobs, QueuedJobs } from '../cluster/typed.ts';
import type { Queue, QueueHandleOptions } from '@muster/queue/client';
import type { MessageContext } from '@muster/actor';

/** A type that is assignable to any type that requires only members of a context. */
type AnyContext = Record<keyof MessageContext<unknown>, never>;

/** Whether `ctx` can be passed as this parameter. Also true for an object whose properties are all optional. */
type TakesContext<Second> = Second extends unknown
  ? AnyContext extends Second
    ? true
    : object extends Second
      ? true
      : never
  : never;

type IsMisfit<Job> = (Job extends { readonly run: infer Run } ? Run : Job) extends (
  first: never,
  second: infer Second,
) => unknown
  ? [Second] extends [undefined]
    ? false
    : [TakesContext<Second>] extends [never]
      ? true
      : false
  : false;

type Misfits<Jobs> = { [Name in keyof Jobs]: IsMisfit<Jobs[Name]> extends true ? Name : never }[keyof Jobs];

/**
 * The type of such a job. The compiler shows the text as an error at each call. It does not compare `this` with a
 * function that declares none, so the handle is still a `Cluster`.
 */
type Refused = (
  this: 'The second parameter of this job gets ctx. Move that value into the first parameter, or wrap the function.',
  ...given: unknown[]
) => never;

type Guarded<Verbs, Names> = {
  readonly [Name in keyof Verbs]: Name extends Names ? Refused & Record<keyof Verbs[Name], Refused> : Verbs[Name];
};

interface WithJobs<Jobs, Verbs extends ClusterJobs<Jobs>, Queued extends QueuedJobs<Jobs>> extends Cluster<Jobs> {
  readonly jobs: Verbs;
  queue(name: string, options?: QueueHandleOptions): Queue<Queued>;
}

/** The result of `Cluster.start` if the second parameter of some job is no context: a `Cluster` on which that job cannot be called. */
export type GuardedCluster<Jobs> = WithJobs<
  Jobs,
  Extract<Guarded<ClusterJobs<Jobs>, Misfits<Jobs>>, ClusterJobs<Jobs>>,
  Extract<Guarded<QueuedJobs<Jobs>, Misfits<Jobs>>, QueuedJobs<Jobs>>
>;

export type Started<Jobs> = [Misfits<Jobs>] extends [never] ? Cluster<Jobs> : GuardedCluster<Jobs>;
