import type { Message } from '../message/message.ts';

/**
 * Body messages of one flow arrive in order. Each job, answer and transfer is one. A client's casts and requests share
 * one, because a worker expects casts in the order of their counters.
 */
export function flowOf(message: Message): number {
  if (message.type === 'reply') return message.counter;
  if (message.type === 'cast' || message.type === 'request') return 0;
  if ('counter' in message) return message.counter;
  return 'id' in message ? -message.id : 0;
}
