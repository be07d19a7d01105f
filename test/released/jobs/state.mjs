// Stored runs know the code of these checkpoints: change nothing.
import { checkpoint } from '@muster/workflow/jobs';
import { actor } from 'muster/jobs';

export { catalog, unit } from '@muster/pipeline';
export { runs } from '@muster/workflow/jobs';

const account = {
  durable: true,
  init: () => ({ balance: 0, notes: [] }),
  apply(state, { amount, note }) {
    state.balance += amount;
    state.notes.push(note);
  },
  handlers: {
    async deposit(state, event, ctx) {
      ctx.record(event);
      return state.balance;
    },
    read: async ({ balance, notes }) => ({ balance, notes }),
  },
};

export const replayed = actor(account);
export const shortened = actor({
  ...account,
  snapshotMs: 200,
  snapshot: ({ balance, notes }) => ({ balance, notes }),
  restore: (_key, { balance, notes }) => ({ balance, notes }),
});

export const build = checkpoint(async ({ version }, ctx) => {
  ctx.log('building', { version });
  ctx.document.insert(ctx.document.root, { name: 'package', fields: { version, text: 'Grüße <&>', signed: true } });
});

export const install = checkpoint(async ({ machine }, ctx) => {
  const [version] = await ctx.document.values('/package.version');
  ctx.document.set(await ctx.document.ensure(`/machines/${machine}`), { version });
});

export const fail = checkpoint(async () => {
  throw Object.assign(new Error('The disk is full.'), { todo: 'Remove old files.', stack: 'Error: The disk is full.' });
});
