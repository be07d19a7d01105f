// @ts-check
import { Cluster } from 'muster';

/** One copy of a service. @param {{ url: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function copy({ url }) {
  const cluster = await Cluster.start(new URL('../jobs/actors-copies.mjs', import.meta.url), { database: url });
  let next = 0;
  return {
    verbs: {
      /** Calls the actors in turn. @param {{ actors: number, callers: number, calls: number }} order */
      async call({ actors, callers, calls }) {
        const end = next + calls;
        const caller = async () => {
          while (next < end) await cluster.actor('account', `a${(next += 1) % actors}`).call('add', 1);
        };
        await Promise.all(Array.from({ length: callers }, caller));
      },
    },
    close: () => cluster.close(),
  };
}
