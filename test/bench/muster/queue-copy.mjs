// @ts-check
import { Cluster } from 'muster';
import { measure } from '../harness/queue-loads.mjs';

/** One copy of a service, with default options. @param {{ url: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function copy({ url }) {
  const jobs = new URL('../jobs/queue-copy.mjs', import.meta.url);
  const cluster = await Cluster.local({ jobs, logs: { kind: 'postgres', url } });
  const mails = cluster.queue('mails');
  const queue = {
    add: (/** @type {unknown} */ args) => mails.add('send', args),
    open: () => mails.stats().then(({ waiting, delayed, running }) => waiting + delayed + running),
  };
  return { verbs: { measure: (order) => measure(/** @type {any} */ (queue), order) }, close: () => cluster.close() };
}
