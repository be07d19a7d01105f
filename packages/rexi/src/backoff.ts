// The delay between attempts to reconnect to a node.
import { backoffDelay, type Entropy } from '@muster/base';

/** In the first minute, a call works within a second after the node has returned. */
const early = { first: 50, max: 500 };
const late = { first: 5_000, max: 5_000 };
/** After this many attempts, about a minute, the longest wait applies. */
export const lateAttempts = 160;

/**
 * Returns the wait before an attempt in ms: it doubles from 50 ms to 0.5 s, and is 5 s after a minute. Half of it is
 * random, so that peers spread out.
 */
export function backoff(attempt: number, entropy: Entropy): number {
  return Math.round(backoffDelay(attempt < lateAttempts ? early : late, attempt, entropy));
}
