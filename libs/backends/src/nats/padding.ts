/**
 * Pads JetStream messages with a header, to work around servers that delete the oldest message of a full stream instead
 * of rejecting the new one.
 */
import type { StreamInfo } from '@nats-io/jetstream';
import type { MsgHdrs } from '@nats-io/transport-node';

/** The header that fills a message. */
const padHeader = 'Pad';
/** Bytes of its line without the value. */
const padLine = `${padHeader}: \r\n`.length;
const noHeaders = Buffer.from('NATS/1.0\r\n\r\n');

/** Bytes that the server stores with a message that has headers, beside its subject. */
const added = { file: 34, memory: 16 };

/**
 * Pads messages, so that a full stream rejects a new one instead of deleting an old one. nats-server 2.9 compares a message with
 * the space below `max_bytes` without its subject and the bytes that it adds itself. If only those do not fit, it takes the
 * message and deletes the oldest one. Checking the free space first cannot prevent that, since others write too. So each message
 * is padded to a multiple of one step. The free space then shrinks and grows by whole steps, and is never just too small.
 */
export class Padding {
  readonly #longestSubject: number;
  #added = 0;
  /** 0: the stream refuses nothing for its bytes. */
  #step = 0;

  /** In bytes. It decides the step, so all writers of a stream must name the same, also those of later releases. */
  constructor(longestSubject: number) {
    this.#longestSubject = longestSubject;
  }

  /** Takes the step from the settings of the stream. */
  fit({ config: { max_bytes: limit, discard, storage } }: StreamInfo): this {
    this.#added = added[storage];
    const unchecked = this.#added + this.#longestSubject;
    // One more, or a full stream in memory would replace a message with one that is a step larger.
    this.#step = limit > 0 && discard === 'new' ? unchecked + 1 : 0;
    while (this.#step > 0 && limit % this.#step > this.#step - unchecked) this.#step += 1;
    return this;
  }

  get isFitted(): boolean {
    return this.#added > 0;
  }

  /** Whether a message with this subject can push out another in spite of its padding. */
  isTooLong(subject: string, version: string): boolean {
    return isAffected(version) && this.#step > 0 && Buffer.byteLength(subject) > this.#longestSubject;
  }

  /** A warning if the stream has messages that are no whole steps. It misses those whose sum happens to be. */
  riskOf({ config, state }: StreamInfo, version: string): string | undefined {
    if (!isAffected(version) || this.#step === 0 || state.bytes % this.#step === 0) return undefined;
    return `The NATS stream ${config.name} has messages from an earlier release, or from before its max_bytes changed. Until they are gone, nats-server ${version} may delete the oldest message when the stream is full. Keep it below its ${config.max_bytes} bytes.`;
  }

  /** The headers to send in place of these. The client only asks for their bytes. */
  headers(subject: string, data: Uint8Array | string = '', headers?: MsgHdrs): MsgHdrs | undefined {
    if (this.#step === 0) return headers;
    const given = (headers as { encode(): Uint8Array } | undefined)?.encode();
    const own = given?.length ? given : noHeaders;
    const stored = this.#added + Buffer.byteLength(subject) + own.length + padLine + Buffer.byteLength(data);
    const end = Buffer.from(`${padHeader}: ${'0'.repeat(this.#step - (stored % this.#step))}\r\n\r\n`);
    return { encode: () => Buffer.concat([own.subarray(0, -2), end]) } as never;
  }
}

/** A release of 2.10 has corrected the comparison. Padding is for all versions, since a cluster can mix them. */
function isAffected(version: string): boolean {
  return /^2\.(9|10)\./.test(version);
}

/** Bytes by which a stored message was padded. */
export function paddingIn(headers: MsgHdrs): number {
  const { length } = headers.get(padHeader);
  return length && padLine + length;
}
