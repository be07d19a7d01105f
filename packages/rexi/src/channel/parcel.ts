import { largeMemory } from '../large-memory.ts';
import type { Supports } from '../message/codec.ts';
import { decodeMessage, encodeMessage } from '../message/codec.ts';
import type { Message } from '../message/message.ts';
import { expectFits } from './large-messages.ts';

/** An upper bound for the bytes of the fields around a payload. */
const headBytes = 4_096;

const mayBeLarge: ReadonlySet<Message['type']> = new Set(['cast', 'cast-args', 'reply']);

/**
 * Prepares a message for a peer in this process. Packed arguments, results and asks are not copied: neither side changes them, and user
 * code only sees their unpacked values. The receiver takes over the channel's hold on `largeMemory`, which also keeps large rows
 * whole. Other messages are encoded and decoded as for a socket, since their memory may be reused.
 * @throws ClusterError `not_serializable` for a message that a socket would not carry
 */
export function parcelOf(message: Message, supports: Supports, limit: number, largest: number): Message {
  if (packedBytesOf(message) + headBytes <= (mayBeLarge.has(message.type) ? largest : limit)) return message;
  const parts = encodeMessage(message, supports);
  expectFits(parts, limit, largest);
  return decodeMessage(Buffer.concat(parts));
}

/** The size of the payload of a message that can be passed without a copy. Infinity: it must be copied. */
function packedBytesOf(message: Message): number {
  if (message.type === 'ping') return 0;
  if (message.type === 'reply') return message.value.length;
  if (message.type === 'rows' && largeMemory.has(message.batch)) return message.batch.length;
  if (message.type === 'ask' || message.type === 'answer') return message.head.length + message.body.length;
  if (message.type === 'cast-args') return message.args.length;
  if (message.type !== 'cast' || message.parts.length !== 1) return Infinity;
  return message.args.length + (message.parts[0]?.shard.length ?? 0);
}
