// @ts-check
import { actor } from 'muster/jobs';

const handlers = {
  /** @param {{ sum: number }} state @param {number} by */
  add: async (state, by) => (state.sum += by),
};

export const plain = actor({ isolation: 'shared', init: () => ({ sum: 0 }), handlers });

export const durable = actor({
  durable: true,
  isolation: 'shared',
  init: () => ({ sum: 0 }),
  apply: (state, /** @type {number} */ by) => void (state.sum += by),
  handlers: {
    add: async (state, /** @type {number} */ by, ctx) => {
      ctx.record(by);
      return state.sum;
    },
  },
});
