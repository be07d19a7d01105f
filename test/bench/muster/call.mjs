// @ts-check
import { repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      /** @param {{ job: string, ms: number, inFlight: number, args: unknown }} order */
      measure: ({ job, ms, inFlight, args }) => repeat(ms, inFlight, () => cluster.call(job, args)),
      /** Starts a job that waits until the cluster closes. */
      wait: () => void cluster.call('wait', null, { timeout: 600_000, messageTimeout: 600_000 }).catch(() => undefined),
    },
    close: () => cluster.close(),
  };
}
