// Stored data names these jobs: add to them, and change nothing.
import { readFile, writeFile } from 'node:fs/promises';
import { actor } from 'muster/jobs';
import { queue } from 'muster/queue';

/** The `version` of the kinds this time, and the name of this copy of the service. */
const [version, copy] = [Number(process.env.KINDS_VERSION), process.env.COPY];
const traceOf = ({ trace }) =>
  trace?.traceparent?.includes('0af7651916cd43dd8448eb211c80319c') ? 'in the trace' : 'not in the trace';

// These kinds store their state without events. It shows from which version it was migrated.
const listing = {
  durable: true,
  version,
  migrate: ({ list }, from) => ({ list: [...list, `state of version ${from}`] }),
  init: () => ({ list: [] }),
};
const handlers = {
  read: async ({ list }) => list,
  splice: async ({ list }, words) => void list.splice(...words),
  remove: async (_state, _args, ctx) => ctx.delete(),
  /** Where it runs, and how many items it has with this one. */
  add: async ({ list }, item) => [copy, list.push(item)],
};

export const cart = actor({ ...listing, handlers });
/** Its snapshot chooses what is stored. */
export const chosen = actor({
  ...listing,
  handlers,
  init: () => ({ list: [], cache: new WeakMap() }),
  snapshot: ({ list }) => ({ list }),
  restore: (_key, { list }) => ({ list, cache: new WeakMap() }),
});

export const room = actor({
  ...listing,
  onSubscribe: ({ list }) => list,
  handlers: { say: async ({ list }, line, ctx) => void (list.push(line), ctx.publish(line)) },
});

export const sender = actor({
  ...listing,
  sends: true,
  handlers: {
    post: async ({ list }, item, ctx) =>
      void (list.push(item), ctx.send({ kind: 'receiver', key: 'bob' }, 'take', item)),
  },
});
/** Only the code that reads the stored data takes messages. */
export const receiver = actor({
  ...listing,
  handlers: {
    ...handlers,
    async take({ list }, item, ctx) {
      if (version < 3) throw Object.assign(new Error('Not yet.'), { stack: 'Error: Not yet.' });
      list.push([item, traceOf(ctx)]);
    },
  },
});

/** It counts the reminders that the code which reads the stored data has got. */
export const clock = actor({
  durable: true,
  init(_key, ctx) {
    ctx.remind('from init', { every: 1_000 }, new Date(1_700_000_000_123));
    return { bornIn: version, fired: {} };
  },
  handlers: {
    read: async (state) => state,
    async plan(_state, _args, ctx) {
      ctx.remind('often', { every: 1_500, first: 0 }, 2n ** 70n);
      ctx.remind('far', { every: 1_000, first: new Date('2100-01-01') });
      ctx.remind('cancelled', { every: 1_000 });
      ctx.cancelReminder('cancelled');
    },
  },
  async onReminder({ fired }, { name, message }) {
    if (version === 3) (fired[name] ??= { message, times: 0 }).times += 1;
  },
});

/** A plain actor. */
export const basket = actor({
  isolation: 'shared',
  init: () => ({ list: [] }),
  handlers: { read: handlers.read, add: handlers.add },
  snapshot: ({ list }) => ({ list }),
  restore: (_key, saved) => saved,
});

// Nothing may depend on the day of the check.
export const mails = queue({ keep: { completed: { ms: Infinity }, failed: { ms: Infinity } } });
export const echo = async (value, ctx) => [value, traceOf(ctx)];
export const enqueue = async (value, ctx) => (await ctx.cluster.queue('mails').add('echo', value)).id;

export const keepFile = (text, { dataDir }) => writeFile(`${dataDir}/kept.txt`, text);
export const readKept = (_args, { dataDir }) => readFile(`${dataDir}/kept.txt`, 'utf8');
