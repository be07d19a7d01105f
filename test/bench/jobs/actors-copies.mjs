// @ts-check
import { actor } from 'muster/jobs';

export const account = actor({
  durable: true,
  isolation: 'shared',
  init: () => ({ sum: 0 }),
  apply: (state, /** @type {number} */ amount) => void (state.sum += amount),
  handlers: { add: async (state, /** @type {number} */ amount, ctx) => (ctx.record(amount), state.sum) },
});
