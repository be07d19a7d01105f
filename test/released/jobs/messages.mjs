// Stored data names these jobs: add to them, and change nothing.
import { actor } from 'muster/jobs';

/** The `version` of the kinds this time, and the number `upTo` which messages are taken. */
const { version, upTo } = JSON.parse(process.env.STAGE);

const listing = {
  durable: true,
  throws: 'reply',
  init: () => ({ list: [] }),
  apply: ({ list }, event) => void list.push(event),
};
const read = async ({ list }) => list;
const shortened = { snapshotMs: 200, snapshot: ({ list }) => ({ list }), restore: (_key, saved) => saved };

const sender = {
  ...listing,
  sends: true,
  handlers: {
    read,
    async post(_state, { to, n, value }, ctx) {
      ctx.record(n);
      ctx.send(to, 'take', { n, value });
    },
  },
};
const receiver = {
  ...listing,
  handlers: {
    read,
    async take(_state, { n, value }, ctx) {
      if (n > upTo) throw Object.assign(new Error('Not yet.'), { stack: 'Error: Not yet.' });
      ctx.record([n, value]);
    },
    note: async (_state, text, ctx) => ctx.record(text),
  },
};
export const replayedSender = actor(sender);
export const shortenedSender = actor({ ...sender, ...shortened });
export const replayedReceiver = actor(receiver);
export const shortenedReceiver = actor({ ...receiver, ...shortened });

// The state shows from which version each of its parts was migrated.
const migrate = ({ list }, from) => ({ list: [...list, `snapshot of version ${from}`] });
const ledger = {
  ...listing,
  version,
  migrateEvent: (text, from) => `${text}, of version ${from}`,
  handlers: { read, note: async (_state, text, ctx) => ctx.record(text) },
};
export const replayedLedger = actor(ledger);
export const shortenedLedger = actor({ ...ledger, ...shortened, migrate });

/** A plain actor. An empty list removes its snapshot. */
export const basket = actor({
  isolation: 'shared',
  version,
  migrate,
  init: () => ({ list: [] }),
  handlers: { read, add: async ({ list }, item) => list.push(item), empty: async ({ list }) => void list.splice(0) },
  snapshot: ({ list }) => (list.length > 0 ? { list } : undefined),
  restore: (_key, saved) => saved,
});
