/**
 * What `Cluster.start` does otherwise than `connect` and its nodes, whose own defaults are released. `defaults: 'start'` and `--defaults start`
 * ask them for the same.
 */
export const startDefaults = {
  directory: '.',
  leftovers: 'keep',
  /** If the logs are on a server. */
  snapshotsInLogs: true,
  httpErrors: true,
  /** See `NodeOwner`. */
  retriesCrashes: true,
} as const;
