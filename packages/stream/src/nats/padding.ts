import type { StreamConfig } from '@nats-io/jetstream';

/*
 * nats-server 2.9 compares a message with the room below `max_bytes` without its subject and the bytes that it adds itself. If only
 * those do not fit, it takes the message and deletes the oldest one. A look at the room cannot prevent that, since other producers send
 * too. So each message is padded to a multiple of one step. The room then shrinks and grows by whole steps, and is never just too small.
 */

/** The header that fills a message. */
export const padHeader = 'Pad';

/** Bytes that the server stores with a message that has headers, beside its subject. */
const added = { file: 34, memory: 16 };

/** Bytes of a header line without its value. */
export const padLine: number = `${padHeader}: \r\n`.length;

/**
 * The header line for a message whose other headers and data have `bytes`; empty if the stream has no limit in bytes. All messages of a
 * stream must name the same `longestSubject`.
 */
export function padding(
  { max_bytes: limit, storage }: Pick<StreamConfig, 'max_bytes' | 'storage'>,
  message: { readonly bytes: number; readonly subject: number; readonly longestSubject: number },
): string {
  if (!(limit > 0)) return '';
  const unchecked = added[storage] + message.longestSubject;
  let step = unchecked;
  while (limit % step > step - unchecked) step += 1;
  const stored = added[storage] + message.subject + message.bytes + padLine;
  return `${padHeader}: ${'0'.repeat(step - (stored % step))}\r\n`;
}
