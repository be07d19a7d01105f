/** The defaults that `Cluster.start`, `Cluster.local`, `connect`, `startNode` and the commands share. */
export const startDefaults = {
  /** Where jobs work: in the directory of their node. */
  directory: '.',
  leftovers: 'keep',
  spares: 1,
  /** If copies of a service share a database. */
  plainActors: 'shared',
  httpErrors: true,
} as const;
