// The interface for sources of node lists (service discovery), and a source that polls.
import type { Clock, Rule } from '@muster/base';
import { anInteger, pause } from '@muster/base';

/** The addresses of nodes. A node with several addresses is a list of them. */
export type ListedNodes = readonly (string | readonly string[])[];

/**
 * A source of node lists. Each value is the complete current list. Errors are reported as trouble, and the source is
 * iterated again. If it ends, its last list remains valid.
 *
 *     async function* nodesFromRedis(redis: Redis): NodeSource {
 *       for (;;) {
 *         yield await redis.sMembers('nodes');
 *         await setTimeout(5_000, undefined, { ref: false });
 *       }
 *     }
 */
export type NodeSource = AsyncIterable<ListedNodes>;

export function isNodeSource(nodes: unknown): nodes is NodeSource {
  return typeof nodes === 'object' && nodes !== null && Symbol.asyncIterator in nodes;
}

/** Default interval in ms. */
export const defaultInterval = 5_000;

export const anInterval: Rule = { ...anInteger(10, 2 ** 31 - 1), is: 'a whole number of milliseconds, 10 or more' };

/**
 * A source that requests the list regularly. Its timers do not keep the process alive. An error ends the iteration, and
 * the next one starts with a new request.
 */
export function pollingSource(request: () => Promise<ListedNodes>, intervalMs: number, clock: Clock): NodeSource {
  return {
    async *[Symbol.asyncIterator]() {
      for (;;) {
        yield await request();
        await pause(intervalMs, { clock });
      }
    },
  };
}
