// @ts-check
import { equal } from 'node:assert/strict';
import { repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      /** Sends one message to each of these actors. @param {{ from: number, to: number, sum: number }} order */
      async visit({ from, to, sum }) {
        const began = performance.now();
        let next = from;
        const loop = async () => {
          while (next < to) equal(await cluster.actor('durable', `${next++}`).call('add', 1), sum);
        };
        await Promise.all(Array.from({ length: 100 }, loop));
        return (1_000 * (to - from)) / (performance.now() - began);
      },
      /** Each actor has one message at a time. @param {{ kind: string, actors: number, ms: number }} order */
      measure: ({ kind, actors, ms }) => {
        const all = Array.from({ length: actors }, (_, n) => cluster.actor(kind, `${n}`));
        let next = 0;
        /** @type {typeof all} */
        const free = [];
        return repeat(ms, actors, async () => {
          const one = free.pop() ?? all[next++];
          await one?.call('add', 1);
          if (one !== undefined) free.push(one);
        });
      },
    },
    close: () => cluster.close(),
  };
}
