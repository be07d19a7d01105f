import type { Constants, Field, Fields, Request } from '@muster/rexi';
import {
  CloseCode,
  constants,
  flag,
  malformed,
  optional,
  ProtocolError,
  Reader,
  rest,
  tagged,
  text,
  u48,
  Writer,
} from '@muster/rexi';
import { isStoreErrorCode, StoreError, type StoreErrorContext } from '../errors.ts';
import { whole } from '../objects/pieces.ts';
import type { ServerAnswer, ServerCall } from './calls.ts';

/*
 * The wire format of the object server. A call is a request on a `ServerChannel`, named after the call, with its fields as the
 * value. Answers are responses. Large bytes travel in chunks with credit, in both directions, under the id of their request.
 *
 *     client                                        server
 *       request {id, put, bytes} --------------->     up to `inline` bytes travel in the request
 *       <------------------------- response {id}
 *
 *       request {id, put, size} ----------------->    the server evicts first, and allocates only what it grants
 *       chunk {id, offset, bytes} --------------->    at once, up to `transferCredit` ahead of what is acked
 *       <---------------------- ack {id, bytes}
 *       <------------------------- response {id}
 *
 *       request {id, get} ------------------------>
 *       <----------------- response {id, bytes}       or head {id, size} and chunk {id, offset, bytes} …
 *       ack {id, bytes} -------------------------->
 *
 *       end {id, cancelled} ---------------------->   at any time: a transfer, or a wait, is over
 */

/** Maximum size of data within a request or response. With all headers, it fits into a frame. */
export const inline: number = 48 * 1024;

/** Maximum number of unacknowledged bytes of a transfer, in both directions. */
export const transferCredit: number = 4 * 2 ** 20;

/** The protocol constants for object servers. Their frames are larger, so that an object of 1 MiB fits into one. */
export const serverConstants: Constants = { ...constants(), frame: 2 ** 20 + 1_024 };

/** Maximum size of a chunk in bytes. While one is read, the next is written. */
export const serverChunk: number = 2 ** 19;

/**
 * Limits for the transport of such connections. Many executors of a node connect at the same time, and a refused one
 * would assume that the server has ended.
 */
export const serverLimits: { readonly frame: number; readonly unauthenticated: number } = {
  frame: serverConstants.frame,
  unauthenticated: 1_024,
};

/** Maximum number of open calls per connection. Most of them may wait for futures. */
export const maxOpen = 16_384;
/** Maximum number of simultaneously arriving objects per connection. */
export const maxUploads = 64;

/** A call whose bytes are included, or follow in chunks. */
export interface SentCall {
  readonly call: ServerCall;
  /** Number of bytes that follow in chunks. The call then contains none. */
  readonly size: number | undefined;
}

/** Size of IDs and tokens, which are ASCII characters. */
const idBytes = 22;
const id: Field<string> = {
  says: `${idBytes} characters`,
  write(writer, value) {
    if (value.length !== idBytes) throw new RangeError(`${JSON.stringify(value)} is not an id`);
    const at = writer.reserve(idBytes);
    writer.bytes.write(value, at, 'latin1');
  },
  read(reader) {
    const start = reader.take(idBytes);
    return reader.bytes.toString('latin1', start, start + idBytes);
  },
};
const token = optional(id);
const ms = optional(u48);
const terms = { owner: token, ownerMs: ms, lease: token };

type Body<Op extends ServerCall['op']> = Omit<Extract<ServerCall, { op: Op }>, 'op' | 'bytes'>;
type CallLayouts = { readonly [Op in ServerCall['op']]: Fields<Body<Op>> };

/** The fields of each call in order. Bytes come last, after their size if necessary. */
const table: CallLayouts = {
  put: { id, ...terms },
  get: { id },
  stat: { id },
  evict: { id },
  own: { id, token: id, ms },
  renew: { id, token: id, ms },
  release: { id, token: id },
  drop: { id, token: id },
  move: { id, token: id, to: id, ms },
  borrow: { id, token: id, borrower: id, mutable: flag, ms: u48 },
  return: { id, borrower: id },
  update: { id, token: id },
  clone: { id, from: id, ...terms },
  copy: { id, from: text(160), ...terms },
  lease: { lease: id, ms: u48 },
  extend: { lease: id, ms: u48 },
  attach: { lease: id, id },
  end: { lease: id },
  promise: { id, ...terms },
  reject: { id, reason: text(4_096) },
  wait: { id, ms: u48 },
  hold: { holder: id, ms: u48 },
  hello: {},
  stats: {},
  memory: {},
  share: {},
};

const layouts = new Map(Object.entries(table).map(([op, fields]) => [op, tagged<ServerCall>('op', op, fields)]));
const writer = new Writer();
const size = optional(u48);

/** The value of a request, with the bytes that belong after it, and whether they must follow in chunks. */
export interface EncodedCall {
  readonly value: Uint8Array;
  readonly tail?: Uint8Array;
  readonly follows: boolean;
}

export function encodeCall(call: ServerCall): EncodedCall {
  writer.reset();
  layouts.get(call.op)?.write(writer, call);
  if (!('bytes' in call)) return { value: joined(), follows: false };
  const follows = call.bytes.length > inline;
  size.write(writer, follows ? call.bytes.length : undefined);
  return follows ? { value: joined(), follows } : { value: joined(), tail: whole(call.bytes), follows };
}

/** @throws ProtocolError for an invalid call */
export function decodeCall({ name, value }: Request): SentCall {
  const layout = layouts.get(name);
  if (layout === undefined) throw new ProtocolError(CloseCode.badMessage, `The peer asked for "${name}".`);
  const reader = new Reader(value);
  const call = layout.read(reader);
  if (call.op === 'put' || call.op === 'update') {
    const follows = size.read(reader);
    return { call: Object.assign(call, { bytes: rest.read(reader) }), size: follows };
  }
  if (reader.left > 0) throw malformed(`has ${reader.left} bytes too many`);
  return { call, size: undefined };
}

/** The value of a response. */
export function encodeAnswer(answer: ServerAnswer): Uint8Array {
  if (answer === undefined) return nothing;
  if (typeof answer !== 'number') return whole(answer);
  const value = Buffer.allocUnsafe(6);
  value.writeUIntBE(answer, 0, 6);
  return value;
}

/** Decodes a response to this call. @throws ProtocolError */
export function decodeAnswer(op: ServerCall['op'], value: Uint8Array): ServerAnswer {
  if (op === 'get' || op === 'hello' || op === 'stats' || op === 'memory') return value;
  if (op !== 'stat' || value.length === 0) return undefined;
  return u48.read(new Reader(value));
}

const nothing = new Uint8Array();
const words = { code: text(64), detail: text(4_096) };

/** Encodes an error for a response. */
export function encodeError({ code, detail = '' }: Pick<StoreError, 'code' | 'detail'>): Uint8Array {
  writer.reset();
  words.code.write(writer, code);
  words.detail.write(writer, detail.slice(0, 1_000));
  return joined();
}

/** Decodes an error. Unknown codes of newer servers also mean that the call failed. */
export function decodeError(value: Uint8Array, about: StoreErrorContext): StoreError {
  const reader = new Reader(value);
  const code = words.code.read(reader);
  const detail = words.detail.read(reader);
  const context = detail === '' ? about : { ...about, detail };
  if (isStoreErrorCode(code)) return new StoreError(code, context);
  return new StoreError('lost', { ...about, detail: `the server answered ${JSON.stringify(code)}` });
}

function joined(): Uint8Array {
  const parts = writer.finish();
  const [only] = parts;
  return parts.length === 1 && only ? only : Buffer.concat(parts);
}
