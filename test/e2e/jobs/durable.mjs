import { actor } from '@muster/worker';

/** Adds up what it is told, and says where it is. */
const adding = {
  durable: true,
  isolation: 'shared',
  concurrent: ['read'],
  init: (key, ctx) => ({ key, node: ctx.node, sum: 0, ids: [] }),
  apply(state, { add, id }) {
    state.sum += add;
    if (id !== undefined) state.ids.push(id);
  },
  handlers: {
    async add(state, { by = 1, id }, ctx) {
      ctx.record({ add: by, id });
      return state.sum;
    },
    async read({ sum, ids }, _args, ctx) {
      return { sum, ids, node: ctx.node, pid: process.pid };
    },
    async throws(_state, _args, ctx) {
      ctx.record({ add: 1 });
      throw new Error('after the record');
    },
    async dies(_state, _args, ctx) {
      ctx.record({ add: 100 });
      process.exit(3);
    },
  },
  snapshot: ({ sum, ids }) => ({ sum, ids }),
  restore: (key, snapshot, ctx) => ({ ...snapshot, key, node: ctx.node }),
};

export const account = actor({ ...adding, snapshotMs: 200 });

/** Writes only when it is told to: no snapshot is due during a test. */
export const quietAccount = actor({ ...adding, snapshotMs: 3_600_000 });
