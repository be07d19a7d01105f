/**
 * A job's handle on its own cluster, `ctx.cluster`, typed by `typeof jobs`. It sends requests to jobs and actors, as `Cluster` does.
 */
export interface JobHandle<Jobs> {
  /** Only for type inference. Does not exist at run time. */
  readonly '~jobs'?: Jobs;
}
