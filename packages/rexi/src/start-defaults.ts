/** The defaults that `Cluster.start`, `Cluster.local`, `connect`, `startNode` and the commands share. */
export const startDefaults = {
  /** The working directory of jobs: that of their node. */
  directory: '.',
  leftovers: 'keep',
  /** Idle executors that are kept ready. */
  spares: 1,
  /** Copies of a service that share a database run each non-durable actor in only one of them. */
  plainActors: 'shared',
  /** An error of a job keeps its HTTP `status`. */
  httpErrors: true,
} as const;
