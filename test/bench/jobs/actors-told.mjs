// @ts-check
import { actor } from 'muster/jobs';

/** Tells the benchmark of the last hop. */
let over = () => {};

export const player = actor({
  durable: true,
  sends: true,
  isolation: 'shared',
  init: () => ({ left: 0 }),
  apply: (state, /** @type {number} */ left) => void (state.left = left),
  handlers: {
    note: async (_state, /** @type {number} */ left, ctx) => ctx.record(left),
    /** @param {{ left: number, from: string, to: string }} ball */
    async hit(_state, { left, from, to }, ctx) {
      ctx.record(left);
      if (left > 0) ctx.send({ kind: 'player', key: to }, 'hit', { left: left - 1, from: to, to: from });
      else over();
    },
    over: () => new Promise((resolve) => (over = () => resolve(undefined))),
  },
  concurrent: ['over'],
});
