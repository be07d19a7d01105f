import { actor } from 'muster/jobs';

/** One counter for each key. It lives on one node, in memory, and handles one message at a time. */
export const counter = actor({
  isolation: 'shared', // Many counters share a process.
  init: () => ({ count: 0 }),
  handlers: {
    add: async (state, by: number, { node }) => ({ count: (state.count += by), node }),
    read: async ({ count }, _: undefined, { node }) => ({ count, node }),
  },
  // After a crash the counter continues from its last snapshot, so it loses at most one second.
  snapshot: ({ count }) => ({ count }),
  restore: (_key, { count }: { count: number }) => ({ count }),
  snapshotMs: 1_000,
});
