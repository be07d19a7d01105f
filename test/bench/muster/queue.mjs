// @ts-check
import { startNode } from 'muster';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fill, measure, workOff } from '../harness/queue-loads.mjs';
import { connectTo } from './connect.mjs';

/** One node, which has the queues and works them off. @param {import('./node.mjs').Serving & { port?: number }} options */
export async function serve({ dir, secret, logs, port = 0 }) {
  const node = await startNode({
    id: 'node-1',
    listen: `ws://127.0.0.1:${port}`,
    peers: [],
    secret,
    jobs: fileURLToPath(new URL('../jobs/queue.mjs', import.meta.url)),
    dataDir: join(dir, 'node-1'),
    ...(logs !== undefined && { logs }),
    pool: { execArgv: process.execArgv },
  });
  return { ready: node.address, close: () => node.close() };
}

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  /** @param {string} name @returns {import('../harness/queue-loads.mjs').Driven} */
  const driven = (name) => {
    const [queue, job] = [cluster.queue(name), name === 'exclusive' ? 'alone' : 'together'];
    return {
      add: (args) => queue.add(job, args),
      addMany: (all) => Promise.all(all.map((args) => queue.add(job, args))),
      pause: () => queue.pause(),
      resume: () => queue.resume(),
      open: () => queue.stats().then(({ waiting, delayed, running }) => waiting + delayed + running),
      result: (added) => added.result(),
    };
  };
  const large = driven('large');
  return {
    verbs: {
      measure: (order) => measure(driven(order.queue), order),
      fill: (count) => large.pause().then(() => fill(large, count)),
      open: () => large.open(),
      memory: () => large.open().then(() => cluster.actor('large', 'queue').call('memory')),
      /** Works off so many jobs, and replaces them. @param {number} count */
      async take(count) {
        const before = await large.open();
        await fill(large, count);
        const figures = await workOff(large, count, before);
        await large.pause();
        await fill(large, before - (await large.open()));
        return figures;
      },
    },
    close: () => cluster.close(),
  };
}
