// The size limits of messages. Only those with a job's arguments or result may exceed the constant `message`.
import { ClusterError } from '@muster/base';
import { defaults, largeMessage, type Constants } from '../constants.ts';
import { tagOf } from '../message/codec.ts';
import { layouts } from '../message/layouts.ts';
import type { Peer } from '../seams.ts';
import { sizeOf } from './pending.ts';

/** The tags of the messages that carry the arguments or the result of a job. */
const carriers: ReadonlySet<number | undefined> = new Set(
  (['cast', 'cast-args', 'reply', 'last', 'ask'] as const).map((type) => layouts[type].tag),
);

/**
 * The most bytes of arguments or a result in one message on this link. If the constant `message` was lowered, it
 * applies to these too.
 */
export function largestWith(peer: Peer, { message }: Constants): number {
  const hasJobs = peer.role === 'coordinator' || peer.role === 'worker';
  const isRaised = hasJobs && message >= defaults.message;
  return isRaised ? Math.max(message, largeMessage) : message;
}

/** Returns the size of an encoded message. @throws ClusterError `not_serializable` if the peer would reject it together with the link */
export function expectFits(parts: readonly Uint8Array[], message: number, largest: number): number {
  const size = sizeOf(parts);
  const limit = size > message && mayBeLarge(parts[0]) ? largest : message;
  if (size <= limit) return size;
  const text = `A message of ${size} bytes exceeds the limit of ${limit} bytes.`;
  throw new ClusterError('not_serializable', text, { detail: 'message' });
}

/** Whether the message that begins with these bytes may exceed `message`. */
export function mayBeLarge(start: Uint8Array | undefined): boolean {
  return carriers.has(tagOf(start));
}
