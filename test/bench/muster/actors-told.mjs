// @ts-check
import { Cluster } from 'muster';

/** One copy of a service. @param {{ jobs: string, url?: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function copy({ jobs, url }) {
  const cluster = await Cluster.start(new URL(`../jobs/${jobs}.mjs`, import.meta.url), { database: url });
  const [ada, bob] = [cluster.actor('player', 'ada'), cluster.actor('player', 'bob')];
  return {
    verbs: {
      /** Two actors take turns, `count` times. @param {{ by: 'send' | 'call', count: number }} order */
      async measure({ by, count }) {
        const began = performance.now();
        if (by === 'send')
          await Promise.all([ada.call('over'), ada.call('hit', { left: count, from: 'ada', to: 'bob' })]);
        else for (let left = count; left > 0; left -= 1) await (left % 2 === 0 ? ada : bob).call('note', left);
        return { rate: (1_000 * count) / (performance.now() - began) };
      },
      useQueue: () => cluster.queue('mails').stats(),
    },
    close: () => cluster.close(),
  };
}
