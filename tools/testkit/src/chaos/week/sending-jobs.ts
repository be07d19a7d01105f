// The jobs of the week-long test that earlier builds cannot run.
import { actor } from '@muster/actor';

export const payer: unknown = actor({
  durable: true,
  sends: true,
  isolation: 'shared',
  init: () => ({ paid: 0 }),
  apply: (state: { paid: number }, n: number) => void (state.paid += n),
  handlers: {
    async pay(_state, { to, n }: { readonly to: string; readonly n: number }, ctx) {
      ctx.record(n);
      ctx.send({ kind: 'account', key: to }, 'add', n);
    },
    read: async ({ paid }) => paid,
  },
});
