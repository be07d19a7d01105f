// @ts-check
// BullMQ, with as many jobs at a time as Muster, and as many finished ones kept. `exclusive` has sandboxed processors.
import { Queue, Worker } from 'bullmq';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { concurrencies, measure } from '../harness/queue-loads.mjs';
import run from './queue-bullmq-task.mjs';

/** @param {{ port: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function serve({ port }) {
  const connection = { host: '127.0.0.1', port };
  const file = fileURLToPath(new URL('queue-bullmq-task.mjs', import.meta.url));
  const workers = Object.entries(concurrencies).map(
    ([name, concurrency]) => new Worker(name, name === 'exclusive' ? file : run, { connection, concurrency }),
  );
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  return { close: () => Promise.all(workers.map((worker) => worker.close(true))) };
}

/** @param {Queue} queue @returns {import('../harness/queue-loads.mjs').Driven} */
function driven(queue) {
  return {
    add: (args) => queue.add('job', args),
    addMany: (all) => queue.addBulk(all.map((data) => ({ name: 'job', data }))),
    pause: () => queue.pause(),
    resume: () => queue.resume(),
    open: () => queue.getJobCountByTypes('waiting', 'active'),
    async result({ id }) {
      for (;;) {
        await sleep(5);
        const job = await queue.getJob(id);
        if (job?.finishedOn) return job.returnvalue;
      }
    },
  };
}

/** @param {{ port: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ port }) {
  const options = { connection: { host: '127.0.0.1', port }, defaultJobOptions: { removeOnComplete: 10_000 } };
  const queues = new Map(Object.keys(concurrencies).map((name) => [name, new Queue(name, options)]));
  return {
    verbs: { measure: (order) => measure(driven(/** @type {Queue} */ (queues.get(order.queue))), order) },
    close: () => Promise.all([...queues.values()].map((queue) => queue.close())),
  };
}
