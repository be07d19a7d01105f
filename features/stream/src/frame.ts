/** Encodes and decodes frames, the binary format in which producers put events into the messages of an event system. */
import { ClusterError, orUndefined } from '@muster/base';

/*
 * A message of an event system. Where messages are broadcast, one carries all events that left together; where they are stored, each
 * carries one event, which is then acknowledged by itself.
 *
 *     frame = c1 'M' 'E' 01  flags u8  length u8  first u48  producer  event*       flags: 1 the producer has ended the topic, or see `sign`
 *     event = flags u8  length u32  body  [length u32  metadata]  [length u8  id]    flags: 1 body is a key, 2 metadata, 4 id
 *
 * Numbers are little-endian. `first` is the number of the first event.
 */
const magic = 0x01_45_4d_c1;
const headBytes = 12;
const flags = { key: 1, metadata: 2, id: 4 } as const;
const signs = { lives: 2, left: 4 } as const;

/** An event as it travels: its value, or the key of its value. */
export interface PackedEvent {
  readonly body: Uint8Array;
  readonly isKey: boolean;
  readonly metadata: Uint8Array | undefined;
  /** The deduplication key that the sender chose. */
  readonly id: string | undefined;
  /** The draft number of an object that this process has stored. It is not sent. */
  readonly draft?: number | undefined;
  /** The body is in the encoding of its store, and must go there. Does not travel. */
  readonly isVerbatim?: true;
}

/** The content of one broker message: a producer's events, the end of its topic, or its heartbeat. */
export interface Frame {
  readonly producer: string;
  readonly first: number;
  readonly isEnd: boolean;
  /** Only where messages are broadcast, of a producer without a name. `lives` (2): it sends signs of life. `left` (4): it has closed. */
  readonly sign?: 'lives' | 'left' | undefined;
  readonly events: readonly PackedEvent[];
}

/** Bytes of an event in a frame. */
export function eventBytes({ body, metadata, id }: PackedEvent): number {
  return 5 + body.length + (metadata ? 4 + metadata.length : 0) + (id === undefined ? 0 : 1 + Buffer.byteLength(id));
}

export function frameBytes(producer: string): number {
  return headBytes + producer.length;
}

export function encodeFrame({ producer, first, isEnd, sign, events }: Frame): Buffer {
  let size = frameBytes(producer);
  for (const event of events) size += eventBytes(event);
  const frame = Buffer.allocUnsafe(size);
  frame.writeUInt32LE(magic, 0);
  frame[4] = isEnd ? 1 : sign ? signs[sign] : 0;
  frame[5] = producer.length;
  frame.writeUInt32LE(first % 2 ** 32, 6);
  frame.writeUInt16LE(Math.floor(first / 2 ** 32), 10);
  let at = headBytes + frame.write(producer, headBytes, 'latin1');
  for (const { body, isKey, metadata, id } of events) {
    frame[at] = (isKey ? flags.key : 0) | (metadata ? flags.metadata : 0) | (id === undefined ? 0 : flags.id);
    at = writeBytes(frame, body, at + 1);
    if (metadata) at = writeBytes(frame, metadata, at);
    if (id === undefined) continue;
    const length = frame.write(id, at + 1);
    frame[at] = length;
    at += 1 + length;
  }
  return frame;
}

function writeBytes(frame: Buffer, bytes: Uint8Array, at: number): number {
  frame.writeUInt32LE(bytes.length, at);
  frame.set(bytes, at + 4);
  return at + 4 + bytes.length;
}

/** @throws ClusterError `protocol_error` for bytes that no producer has sent, `version_mismatch` for those of a later build */
export function decodeFrame(bytes: Uint8Array): Frame {
  const frame = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  checkVersion(frame);
  try {
    return decode(frame);
  } catch (cause) {
    throw new ClusterError('protocol_error', `A message of ${bytes.length} bytes is cut off or damaged.`, { cause });
  }
}

function checkVersion(frame: Buffer): void {
  const version = frame.length >= 4 && frame.readUIntLE(0, 3) === (magic & 0xff_ff_ff) ? frame.readUInt8(3) : 0;
  if (version === 1) return;
  if (version > 1) {
    const text = `A later build of Muster has sent a message of version ${version}, and this build reads version 1: upgrade this process.`;
    throw new ClusterError('version_mismatch', text);
  }
  const start = frame.toString('hex', 0, 4);
  throw new ClusterError(
    'protocol_error',
    `A message of the topic begins with ${start}: no StreamProducer has sent it.`,
  );
}

function decode(frame: Buffer): Frame {
  let at = headBytes + (frame[5] ?? 0);
  const producer = frame.toString('latin1', headBytes, at);
  const events: PackedEvent[] = [];
  while (at < frame.length) {
    const has = frame[at] ?? 0;
    const body = bytesAt(frame, at + 1);
    at += 5 + body.length;
    const metadata = has & flags.metadata ? bytesAt(frame, at) : undefined;
    if (metadata) at += 4 + metadata.length;
    let id: string | undefined;
    if (has & flags.id) {
      const end = at + 1 + (frame[at] ?? 0);
      id = frame.toString('utf8', at + 1, end);
      at = end;
    }
    events.push({ body, isKey: (has & flags.key) !== 0, metadata, id });
  }
  if (at > frame.length) throw new RangeError(`byte ${at} of ${frame.length}`);
  const first = frame.readUInt32LE(6) + frame.readUInt16LE(10) * 2 ** 32;
  const sign = frame[4] === signs.lives ? 'lives' : frame[4] === signs.left ? 'left' : undefined;
  return { producer, first, isEnd: frame[4] === 1, sign, events };
}

/** The number of events in a message. A message that this build cannot read counts as one. */
export function countIn(bytes: Uint8Array): number {
  return orUndefined(() => decodeFrame(bytes).events.length) ?? 1;
}

/** The keys of the objects that a message names. None if this build cannot read it. */
export function keysIn(bytes: Uint8Array): string[] {
  return orUndefined(() => keysOf(decodeFrame(bytes).events)) ?? [];
}

export function keysOf(events: readonly PackedEvent[]): string[] {
  return events.filter(({ isKey }) => isKey).map(({ body }) => Buffer.from(body).toString());
}

function bytesAt(frame: Buffer, at: number): Buffer {
  const end = at + 4 + frame.readUInt32LE(at);
  if (end > frame.length) throw new RangeError(`byte ${end} of ${frame.length}`);
  return frame.subarray(at + 4, end);
}
