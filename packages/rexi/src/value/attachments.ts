// What only values on their way to or from a job may have: a Uint8Array that keeps its type, blobs and streams. Builds
// of 0.6 read none of them, so stored state has none.
//
// Packing is synchronous, but a blob is not. So it is packed as a random placeholder, which `fill` replaces by its bytes.
// A stream is packed as its number among the streams of the value. Its bytes follow in messages of their own.

import { ClusterError, messageOf, systemEntropy } from '@muster/base';
import { Inflow } from '../flow/inflow.ts';
import type { ByteStream } from '../flow/outflow.ts';
import { isByteStream, isUsed, isWebStream, Outflow } from '../flow/outflow.ts';
import { excess, largeLimits } from './limits.ts';
import type { Kind } from './wire.ts';

/** Each level takes what those before it take. `whole`: the bytes of streams are packed like those of blobs. */
export type Takes = 'bytes' | 'blobs' | 'streams' | 'whole';

/** A marked map, and the bytes that `fill` will add. */
interface Form {
  readonly kind: Kind;
  readonly fields: readonly (readonly [string, unknown])[];
  readonly bytes: number;
}

/** The most streams in a value. Each may buffer a window. */
export const maxStreams = 256;

let current: Attachments | undefined;
let inflows: Inflow[] | undefined;

/** Collects the blobs and streams of a value while it is packed. */
export class Attachments {
  readonly streams: ByteStream[] = [];
  readonly #takes: Takes;
  /** By the packed form of their placeholders. */
  readonly #unread: Map<Buffer, Blob | ByteStream> = new Map();

  constructor(takes: Takes) {
    this.#takes = takes;
  }

  /** Whether the packed value needs `fill`. */
  get isUnread(): boolean {
    return this.#unread.size > 0;
  }

  /** Returns the form of a blob or stream, or why it cannot be sent. */
  formOf(value: Blob | ByteStream): Form | string {
    if (!isByteStream(value)) return this.#takes === 'bytes' ? misplaced : this.#blobForm(value);
    if (this.#takes === 'bytes' || this.#takes === 'blobs') return misplaced;
    if (isUsed(value)) return 'the stream has another reader, or was read already, e.g. by a parser of HTTP bodies';
    const isNew = !this.streams.includes(value);
    if (isNew && this.streams.push(value) > maxStreams) return `a value may have at most ${maxStreams} streams`;
    const web = ['isWeb', isWebStream(value)] as const;
    if (this.#takes === 'whole')
      return isNew ? { kind: 'stream', fields: [web, this.#placeholder(value)], bytes: 0 } : 'it occurs twice';
    // Nodes refuse arguments that have crashed executors. The salt keeps one upload from being taken for another.
    const salt = ['salt', Buffer.from(systemEntropy.bytes(8))] as const;
    return { kind: 'stream', fields: [web, ['number', this.streams.indexOf(value)], salt], bytes: 0 };
  }

  /** Returns the packed value with the bytes of its blobs. @throws ClusterError `not_serializable` */
  async fill(packed: Uint8Array, maxBytes: number = largeLimits.bytes): Promise<Buffer> {
    const whole = Buffer.from(packed);
    const holes = [...this.#unread].flatMap(([hole, source]) => placesOf(hole, whole).map((at) => ({ at, source })));
    const pieces: Uint8Array[] = [];
    let room = maxBytes - whole.length;
    let end = 0;
    for (const { at, source } of holes.sort((a, b) => a.at - b.at)) {
      const bytes = await bytesOf(source, room);
      room -= bytes.length;
      if (room < 0) throw unreadable(`it has ${excess({ ...largeLimits, bytes: maxBytes }, 'bytes')}`);
      pieces.push(whole.subarray(end, at), binaryHead(bytes.length), bytes);
      end = at + 2 + placeholderBytes;
    }
    return Buffer.concat([...pieces, whole.subarray(end)]);
  }

  #blobForm(blob: Blob & Partial<Pick<File, 'name' | 'lastModified'>>): Form | string {
    const { type, name, lastModified, size } = blob;
    if (size > largeLimits.bytes) return `a blob may have at most ${largeLimits.bytes} bytes; send blob.stream()`;
    const ofFile = name === undefined ? [] : Object.entries({ name, lastModified });
    return { kind: 'blob', fields: [['type', type], ...ofFile, this.#placeholder(blob)], bytes: size };
  }

  #placeholder(source: Blob | ByteStream): [string, Buffer] {
    const random = Buffer.from(systemEntropy.bytes(placeholderBytes));
    this.#unread.set(Buffer.concat([Uint8Array.of(0xc4, placeholderBytes), random]), source);
    return ['bytes', random];
  }
}

const placeholderBytes = 16;

/** Why a blob or stream is refused where no `Attachments` takes it. */
export const misplaced =
  'a blob can only be in the arguments or the result of a job, and a stream only in those of a call to one job, ' +
  'if all sides run a version after 0.6; read it into a Buffer';

/** For values that may have a Uint8Array, but no blob or stream. */
export const onlyBytes: Attachments = new Attachments('bytes');

/** Lets the values that `run` packs have attachments. Undefined: their reader takes none. */
export function withAttachments<T>(attachments: Attachments | undefined, run: () => T): T {
  const outer = current;
  current = attachments;
  try {
    return run();
  } finally {
    current = outer;
  }
}

export function currentAttachments(): Attachments | undefined {
  return current;
}

export function isAttachment(value: object): value is Blob | ByteStream {
  const tag: unknown = Reflect.get(value, Symbol.toStringTag);
  return tag === 'Blob' || tag === 'File' || isByteStream(value);
}

/** Puts the streams of the value that `run` unpacks into `found`, by their numbers. */
export function withInflows<T>(found: Inflow[], run: () => T): T {
  const outer = inflows;
  inflows = found;
  try {
    return run();
  } finally {
    inflows = outer;
  }
}

/** Undefined: the fields are invalid. */
export function reviveBlob({ bytes, type, name, lastModified }: Record<string, unknown>): Blob | undefined {
  if (!(bytes instanceof Uint8Array) || typeof type !== 'string') return undefined;
  // The types of browsers want to know that the memory is not shared.
  const parts = [new Uint8Array(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.length)];
  if (typeof name !== 'string') return new Blob(parts, { type });
  return new File(parts, name, { type, lastModified: Number(lastModified) });
}

/** Undefined: the fields are invalid. */
export function reviveStream({ bytes, number, isWeb }: Record<string, unknown>): ByteStream | undefined {
  const inflow = new Inflow(isWeb === true);
  if (bytes instanceof Uint8Array) {
    inflow.add(bytes);
    inflow.end();
    return inflow.stream;
  }
  if (!Number.isInteger(number) || Number(number) < 0 || Number(number) >= maxStreams) return undefined;
  if (inflows !== undefined) return (inflows[Number(number)] ??= inflow).stream;
  inflow.fail(new ClusterError('closed', 'The bytes of this stream went to its job.'));
  return inflow.stream;
}

/** A stream is read only until it exceeds `room`. */
async function bytesOf(source: Blob | ByteStream, room: number): Promise<Uint8Array> {
  const outflow = isByteStream(source) ? new Outflow(source) : undefined;
  try {
    if (outflow === undefined) return new Uint8Array(await (source as Blob).arrayBuffer());
    const portions: Buffer[] = [];
    for (let left = room, isOver = false; left >= 0 && !isOver;) {
      const { chunks, isLast } = await outflow.next();
      const portion = Buffer.concat(chunks);
      portions.push(portion);
      left -= portion.length;
      isOver = isLast;
    }
    return Buffer.concat(portions);
  } catch (cause) {
    throw unreadable(`it cannot be read: ${messageOf(cause)}`, cause);
  } finally {
    outflow?.release();
  }
}

function unreadable(why: string, cause?: unknown): ClusterError {
  return new ClusterError('not_serializable', `A blob or stream is not serializable: ${why}`, { cause });
}

/** A container that occurs twice in a value is walked only once. */
function placesOf(hole: Buffer, packed: Buffer): number[] {
  const places: number[] = [];
  for (let at = packed.indexOf(hole); at >= 0; at = packed.indexOf(hole, at + 1)) places.push(at);
  return places;
}

/** What msgpack has in front of a binary of this length. */
export function binaryHead(length: number): Buffer {
  const head = Buffer.alloc(5, 0xc6);
  head.writeUInt32BE(length, 1);
  return head;
}

/** The bytes of a packed value that begins with `binaryHead`, without a copy. */
export function binaryIn(packed: Uint8Array): Uint8Array {
  return packed.subarray(6);
}
