import { ProtocolError } from '@muster/base';
import { CloseCode } from '../close-code.ts';
import { Reader } from '../message/layout.ts';
import type { Traffic } from '../message/layouts.ts';

/**
 * Reads and writes frames, the units in which a channel sends messages over a link. The layout of a frame:
 *
 *     u8 traffic (bit 0: 0 control, 1 body · bits 1 to 6: lane · bit 7: ack at once) · u48 number · pieces
 *     piece: u8 flags (1 first, 2 last) · u32 length · bytes
 *
 * A message is a single piece with both flags, or several pieces in successive frames of the same kind of traffic and
 * the same lane. A piece that does not end its message ends its frame. Pieces are never empty. Frames are numbered from
 * 1 in the order in which they were sent, counting all of them. Only peers with the capability `interleaving` get lanes
 * above 0, and the request for an ack.
 */
export const frameHead = 7;
export const pieceHead = 5;
export const firstPiece = 1;
export const lastPiece = 2;
/** Number of lanes, and so of body messages that may be under way in pieces at the same time. */
export const lanes = 64;
const bodyBit = 1;
const askBit = 128;

export interface Piece {
  readonly first: boolean;
  readonly last: boolean;
  /** Its position in the frame. A view of its own would cost as much as reading a small message. */
  readonly content: Reader;
}

/** A frame of a session as it travels over a link: its header fields and the pieces of messages in it. */
export interface Frame {
  readonly traffic: Traffic;
  readonly lane: number;
  /** Whether the sender waits for an ack of this frame. */
  readonly asks: boolean;
  readonly number: number;
  readonly pieces: readonly Piece[];
}

export function writeFrameHead(traffic: Traffic, number: number, lane = 0, asks = false): Buffer {
  const head = Buffer.allocUnsafe(frameHead);
  head[0] = (traffic === 'body' ? bodyBit : 0) | (lane << 1) | (asks ? askBit : 0);
  head.writeUIntBE(number, 1, 6);
  return head;
}

export function writePieceHead(bytes: Buffer, at: number, flags: number, length: number): void {
  bytes[at] = flags;
  bytes.writeUInt32BE(length, at + 1);
}

/** @throws ProtocolError `badFrame` for anything other than a complete frame with at least one piece. */
export function readFrame(data: Uint8Array): Frame {
  const bytes = Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (bytes.length < frameHead + pieceHead) throw badFrame(`is only ${bytes.length} bytes long`);
  const kind = bytes[0] ?? 0;
  const traffic = (kind & bodyBit) === 0 ? 'control' : 'body';
  const lane = (kind >> 1) % lanes;
  if (traffic === 'control' && lane > 0) throw badFrame(`has the unknown kind of traffic ${kind}`);
  const pieces: Piece[] = [];
  for (let at = frameHead; at < bytes.length;) {
    const piece = readPiece(bytes, at);
    pieces.push(piece);
    at = piece.content.end;
    if (!piece.last && at < bytes.length) throw badFrame('continues after the piece of an unfinished message');
  }
  return { traffic, lane, asks: kind >= askBit, number: bytes.readUIntBE(1, 6), pieces };
}

function readPiece(bytes: Buffer, at: number): Piece {
  if (bytes.length - at < pieceHead) throw badFrame('ends within the header of a piece');
  const flags = bytes[at] ?? 0;
  if (flags > (firstPiece | lastPiece)) throw badFrame(`has a piece with the flags ${flags}`);
  const length = bytes.readUInt32BE(at + 1);
  const start = at + pieceHead;
  // Empty pieces would never add up to a message that is too large.
  if (length === 0) throw badFrame('has an empty piece');
  if (length > bytes.length - start) throw badFrame(`has a piece of ${length} bytes, longer than the frame`);
  return {
    first: (flags & firstPiece) !== 0,
    last: (flags & lastPiece) !== 0,
    content: new Reader(bytes, start, start + length),
  };
}

export function badFrame(what: string): ProtocolError {
  return new ProtocolError(CloseCode.badFrame, `The peer sent a frame that ${what}.`);
}

/** The peer sent something that contradicts the state of the conversation. */
export function badState(what: string): ProtocolError {
  return new ProtocolError(CloseCode.badState, `The peer ${what}.`);
}

export function tooLarge(what: string): ProtocolError {
  return new ProtocolError(CloseCode.tooLarge, `The peer sent ${what}.`);
}
