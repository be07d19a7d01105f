// @ts-check
import { openStore } from '@muster/store';
import { dispatch, StreamConsumer, StreamProducer } from '@muster/stream';
import { redisStreams } from '@muster/stream/redis';
import { connectTo } from './connect.mjs';
import { values } from './stream-values.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  // Before any job: the object server lives as long as the process that has started it.
  const store = await openStore(values);
  const cluster = await connectTo(options);
  /** @type {Awaited<ReturnType<typeof redisStreams>> | undefined} */
  let events;
  let topics = 0;
  return {
    verbs: {
      /** A job for each value, which travels by reference or in its event. @param {{ url: string, size: number, count: number, by: 'size' | 'reference' | 'value' }} order */
      async measure({ url, size, count, by }) {
        events ??= await redisStreams({ url, trustServer: true });
        topics += 1;
        const topic = `dispatch-${process.pid}-${topics}`;
        const stream = await StreamConsumer.open({ subscriber: events, topic, group: 'bench', store });
        const limits = { size: {}, reference: { inlineUpTo: 0 }, value: { inlineUpTo: Infinity } }[by];
        const producer = new StreamProducer({ publisher: events, store, ...limits });
        const began = performance.now();
        const together = Math.ceil(32e6 / size);
        const ended = (async () => {
          for (let sent = 0; sent < count; sent += together) {
            const some = Array.from({ length: Math.min(together, count - sent) }, () => Buffer.alloc(size, 7));
            await Promise.all(some.map((value) => producer.send(topic, value)));
          }
          await producer.close();
        })();
        const { done } = await dispatch(stream, (/** @type {unknown} */ value) => cluster.call('lengthOf', { value }), {
          concurrency: 8,
        });
        const ms = performance.now() - began;
        await ended;
        await stream.close();
        if (done !== count) throw new Error(`${done} of ${count} jobs have succeeded.`);
        return { rate: (1_000 * count) / ms };
      },
    },
    async close() {
      await events?.close();
      await cluster.close();
      await store.close();
    },
  };
}
