/* oxlint-disable no-restricted-globals -- this shell manages the memory of its process */
// Returns freed memory of the agent's process to the system, so that executors in a small container can use it.

import { orUndefined } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { getHeapStatistics } from 'node:v8';
import { resources } from './resources.ts';

/** Time between two polls in ms. */
const pollMs = { large: 100, small: 500 };

/** Collecting a larger heap would pause the process for too long. */
const maxHeapBytes = 256 * 2 ** 20;

/**
 * Starts polling, and returns a function that stops it. V8 collects dead buffers late, such as the bodies of requests,
 * and glibc then keeps their memory. So while this process uses over half of the container's memory, it collects
 * garbage whenever its buffers have grown much, and returns what was freed.
 */
export function returnFreedMemory(clock: Clock, addon: string): () => void {
  let limit: number | undefined;
  let free: ((collects: boolean) => void) | undefined;
  /** The lowest sizes since memory was last returned, in bytes. */
  const lowest = { buffers: 0, rss: 0 };
  let hasCollected = false;
  const poll = (): void => {
    limit ??= resources().memory;
    const began = clock.now();
    // Reading the RSS needs a file descriptor, which the process may lack.
    const rss = orUndefined(() => process.memoryUsage.rss()) ?? lowest.rss;
    const { external_memory: buffers, used_heap_size: heap } = getHeapStatistics();
    lowest.buffers = Math.min(lowest.buffers, buffers);
    lowest.rss = Math.min(lowest.rss, rss);
    const isLarge = rss > limit / 2;
    const collects = isLarge && buffers - lowest.buffers > limit / 16 && heap < maxHeapBytes;
    // Another thread frees what was collected, so that is returned at the next poll.
    if (collects || hasCollected || (isLarge && rss - lowest.rss > limit / 64)) {
      free ??= loadFree(addon);
      free(collects);
      lowest.rss = rss;
      if (collects) lowest.buffers = buffers;
    }
    hasCollected = collects;
    // Polling takes at most a quarter of the time.
    timer = clock.after(Math.max(isLarge ? pollMs.large : pollMs.small, 3 * (clock.now() - began)), poll);
  };
  let timer = clock.after(pollMs.small, poll);
  return () => timer.cancel();
}

/** Loads the addon's `freeMemory`. If the addon cannot be loaded, returns a function that does nothing. */
function loadFree(addon: string): (collects: boolean) => void {
  const exports = { freeMemory: (_collects: boolean): void => undefined };
  orUndefined(() => process.dlopen({ exports }, addon));
  return exports.freeMemory;
}
