/** Translates the option `from` into the start position of a new JetStream consumer. */
import type { ConsumerConfig } from '@nats-io/jetstream';
import { badPosition } from '../brokers.ts';
import type { From } from '../events.ts';

/** The facts that the leader of a stream reports. */
export interface StartFacts {
  /** The consumer has replicas, or may get some. */
  readonly mayBeCopied: boolean;
  state(): Promise<{ readonly first_seq: number; readonly last_seq: number }>;
  /** When the first message from a sequence number on was stored. */
  timeFrom(place: number): Promise<number | undefined>;
}

type Start = Pick<ConsumerConfig, 'deliver_policy' | 'opt_start_seq'>;

/** Returns the position at which a new JetStream consumer starts. */
export async function startOf(from: From, stream: StartFacts): Promise<Start> {
  if (from === 'oldest') return { deliver_policy: 'all' };
  // Each replica decides by itself what is new. One that comes later, as with a new disk, would skip all that waits.
  if (from === 'new') return stream.mayBeCopied ? at((await stream.state()).last_seq + 1) : { deliver_policy: 'new' };
  if ('time' in from) return at(await placeOf(from.time.getTime(), stream));
  if (!/^\d{1,15}$/.test(from.position)) throw badPosition(from.position);
  return at(Number(from.position));
}

/**
 * Finds the first sequence number at or after a time by bisection. nats-server 2.9 cannot search among deleted
 * messages: it begins too early, or crashes if the stream is in memory.
 */
async function placeOf(time: number, stream: StartFacts): Promise<number> {
  const state = await stream.state();
  let [low, high] = [Math.max(1, state.first_seq), state.last_seq + 1];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (((await stream.timeFrom(middle)) ?? Infinity) < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

function at(place: number): Start {
  return { deliver_policy: 'by_start_sequence', opt_start_seq: Math.max(1, place) };
}
