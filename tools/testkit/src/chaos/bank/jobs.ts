// The jobs module of the nodes in the bank workload.
import type { Cluster } from 'muster';
import { actor } from '@muster/actor';
import type { Booking, Transfer } from '../../scenario/bank.ts';

interface Account {
  readonly bookings: Booking[];
}

/** Accounts may be overdrawn. Only idempotency keys keep a repeated deposit from counting twice. */
export const account: unknown = actor({
  durable: true,
  isolation: 'shared',
  throws: 'reply',
  // Two accounts may pay each other at the same time.
  concurrent: ['transfer', 'deposit'],
  init: (): Account => ({ bookings: [] }),
  apply: ({ bookings }: Account, booking: Booking) => void bookings.push(booking),
  snapshot: (state: Account) => state,
  restore: (_key: string, state: Account) => state,
  snapshotMs: 1_000,
  handlers: {
    async transfer(_state, { id, to, amount }: Transfer, ctx) {
      ctx.record({ id, amount: -amount });
      const cluster: unknown = ctx.cluster; // `muster/jobs` gives it its methods
      await (cluster as Cluster).actor('account', to).call('deposit', { id, amount }, { idempotencyKey: id });
    },
    async deposit(_state, booking: Booking, ctx) {
      ctx.record(booking);
    },
    async statement({ bookings }, _args, ctx) {
      // Confirm the log first, because an outdated activation could otherwise answer a read.
      await ctx.saved();
      return bookings;
    },
  },
});
