// Jobs as a user wrote them against this release. They stay as they are.
import { actor, job } from 'muster/jobs';
import { queue } from 'muster/queue';

export const add = async ({ a, b }) => a + b;
export const echo = async (value) => value;
export const where = async (_args, ctx) => ctx.node;
export const keep = async (value, ctx) => ctx.store.put(value);
export const fail = async ({ name }) => {
  throw Object.assign(new TypeError(`no such customer: ${name}`), { code: 'E_CUSTOMER' });
};
export const rest = (ms) => new Promise((done) => setTimeout(done, ms));

/** Rows of very different sizes, from nothing to 40 KB. */
export const rows = job({
  resumable: true,
  async *run({ count }, { startAfter, shard, log, progress }) {
    for (let n = startAfter === undefined ? 0 : startAfter.n + 1; n < count; n += 1) {
      if (n === 10) {
        log('ten rows');
        progress({ n });
      }
      yield { n, shard: shard?.id, text: 'x'.repeat(n % 17 === 0 ? 40_000 : n % 5) };
    }
  },
});

export const counter = actor({
  init: () => ({ sum: 0 }),
  handlers: {
    add: async (state, by) => (state.sum += by),
    read: async ({ sum }) => sum,
  },
  snapshot: ({ sum }) => ({ sum }),
  restore: (_key, { sum }) => ({ sum }),
});

export const ledger = actor({
  durable: true,
  init: () => ({ sum: 0 }),
  handlers: {
    add: async (state, by) => (state.sum += by),
    read: async ({ sum }) => sum,
  },
});

export const work = queue();
