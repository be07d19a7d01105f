// @ts-check
// BullMQ: the value is a part of its job, as text, which travels through Redis.
import { Queue, QueueEvents, Worker } from 'bullmq';

const name = 'bench';

/** A worker process. @param {{ port: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function serve({ port }) {
  const connection = { host: '127.0.0.1', port };
  const worker = new Worker(name, async ({ data }) => Buffer.from(data.value, 'base64').length, {
    connection,
    concurrency: 8,
  });
  await worker.waitUntilReady();
  return { ready: name, close: () => worker.close(true) };
}

/** @param {{ port: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ port }) {
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
  // Until its first event it would ask for new ones only, and miss those that come while it reconnects after a timeout.
  const events = new QueueEvents(name, { connection, lastEventId: '0' });
  await events.waitUntilReady();
  let left = 0;
  /** @type {() => void} */
  let end = () => {};
  events.on('completed', () => (left -= 1) === 0 && end());
  return {
    verbs: {
      /** @param {{ size: number, count: number }} order */
      async measure({ size, count }) {
        left = count;
        const over = new Promise((resolve) => (end = () => resolve(undefined)));
        const began = performance.now();
        await Promise.all(
          Array.from({ length: count }, () => queue.add('job', { value: Buffer.alloc(size, 7).toString('base64') })),
        );
        await over;
        return { rate: (1_000 * count) / (performance.now() - began) };
      },
    },
    async close() {
      await queue.close();
      await events.close();
    },
  };
}
