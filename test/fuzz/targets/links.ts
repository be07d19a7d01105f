import assert from 'node:assert/strict';
import { constants, encodeMessage, ProtocolError, Reader, readMessage, type Message } from '@muster/rexi';
import { Inbox as ChannelInbox } from '../../../packages/rexi/src/channel/inbox.ts';
import { writeFrameHead, writePieceHead } from '../../../packages/rexi/src/channel/frame.ts';
import { anyMessage } from '../../../packages/rexi/test/spoken.ts';
import { FrameReader, writeClose } from '../../../packages/rexi/src/transport/plain-frame.ts';
import { WsReader } from '../../../packages/rexi/src/transport/fast/ws-reader.ts';
import type { ServerCall } from '../../../packages/store/src/server/calls.ts';
import { Batch, readMessages } from '../../../packages/store/src/server/channel-codec.ts';
import {
  decodeAnswer,
  decodeCall,
  decodeError,
  encodeCall,
  encodeError,
} from '../../../packages/store/src/server/wire.ts';
import { joinAsk, splitAsk } from '../../../packages/worker/src/nested/chunks.ts';
import { announced } from '../../../packages/worker/src/wire/messages.ts';
import { Inbox, InvalidFrame } from '../../../packages/worker/src/wire/inbox.ts';
import type { MessageCodec } from '../../../packages/worker/src/wire/message-codec.ts';
import { codecsFor, fromExecutor, messageCodec, toExecutor } from '../../../packages/worker/src/wire/message-codec.ts';
import { Outbox } from '../../../packages/worker/src/wire/outbox.ts';
import { attempt, chunks, rejected, same, samples, type Target, type Targets } from '../target.ts';

const encoded = (message: Message): Buffer => Buffer.concat(encodeMessage(message, () => true));
const messages = (seed: number): Buffer[] => samples(anyMessage, seed, 400).map(encoded);

function checkMessage(input: Buffer): void {
  const message = attempt(ProtocolError, () => readMessage(input));
  if (message !== rejected && message !== undefined)
    same(readMessage(encoded(message)), message, 'it changes on another trip');
}

function sized(bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.of(0, 0, bytes.length >> 8, bytes.length), bytes]);
}

/** A frame with one piece, behind one byte for its length. */
function frameOf(number: number, flags: number, piece: Buffer): Buffer {
  const head = Buffer.alloc(5);
  writePieceHead(head, 0, flags, piece.length);
  return Buffer.concat([Buffer.of(12 + piece.length), writeFrameHead('body', number), head, piece]);
}

function checkFrames(input: Buffer): void {
  const inbox = new ChannelInbox(constants());
  attempt(ProtocolError, () => {
    for (let at = 0; at < input.length; at += 1 + input[at]!)
      for (const message of inbox.take(input.subarray(at + 1, at + 1 + input[at]!))) readMessage(message);
  });
}

/** A reader of a socket must find the same, however the bytes arrive. `reader` calls `note` for all that it finds. */
function splitter(seeds: Target['seeds'], reader: (note: (what: string) => void) => (chunk: Buffer) => void): Target {
  const found = (pieces: Iterable<Buffer>): string => {
    let all = '';
    const read = reader((what) => (all += what));
    const end = attempt(InvalidFrame, () => {
      for (const piece of pieces) read(piece);
    });
    return `${all} ${String(end)}`;
  };
  return { seeds, check: (input) => assert.ok(found(chunks(input)) === found([input]), 'it depends on the chunks') };
}

const hex = (bytes: Buffer): string => `[${bytes.toString('hex')}]`;
const framed = (seed: number): Buffer[] => messages(seed).map((bytes) => Buffer.concat([sized(bytes), sized(bytes)]));

function executorWire<W>(fast: MessageCodec<W>, plain: MessageCodec<W>): Target {
  const read = (codec: MessageCodec<W>, bytes: Buffer): W | typeof rejected =>
    attempt(ProtocolError, () => codec.read(bytes[0] ?? 0, new Reader(bytes.subarray(1))));
  const parts: Buffer[] = [];
  const write = (bytes: Uint8Array, done: () => void): void => {
    parts.push(Buffer.from(bytes));
    done();
  };
  const outbox = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, () => undefined);
  return {
    // Zeros are valid for every field.
    seeds: () => Array.from({ length: 20 }, (_, type) => Buffer.concat([Buffer.of(type), Buffer.alloc(64)])),
    check(input) {
      const message = read(fast, input);
      same(message, read(plain, input), 'the fast and the plain reader disagree');
      if (message === rejected) return;
      fast.write(outbox, message);
      outbox.flush();
      same(read(fast, Buffer.concat(parts.splice(0)).subarray(4)), message, 'it changes on another trip');
    },
  };
}

const id = 'A'.repeat(22);
const calls: readonly ServerCall[] = [
  { op: 'get', id },
  { op: 'put', id, bytes: Buffer.of(1) },
  { op: 'put', id, owner: id, ownerMs: 5, lease: id, bytes: Buffer.of(1) },
  { op: 'update', id, token: id, bytes: Buffer.of(1) },
  { op: 'borrow', id, token: id, borrower: id, mutable: true, ms: 5 },
  { op: 'copy', id, from: 's1.key' },
  { op: 'reject', id, reason: 'no' },
  { op: 'hello' },
];

function serverFrame(...all: readonly Message[]): Buffer {
  const batch = new Batch();
  for (const message of all) batch.add(message);
  return Buffer.concat(batch.take().flat());
}

function requestOf(call: ServerCall): Message {
  const { value, tail = Buffer.of() } = encodeCall(call);
  return { type: 'request', id: 1, name: call.op, value: Buffer.concat([value, tail]) };
}

function checkServerFrame(input: Buffer): void {
  const found: Message[] = [];
  attempt(ProtocolError, () => readMessages(input, (message) => found.push(message)));
  for (const message of found) {
    if (message.type === 'response') {
      attempt(ProtocolError, () => (message.ok ? decodeAnswer('stat', message.value) : decodeError(message.value, {})));
    } else if (message.type === 'request') {
      const sent = attempt(ProtocolError, () => decodeCall(message));
      if (sent === rejected || sent.size !== undefined) continue;
      same(requestOf(sent.call), { ...message, id: 1 }, 'the call changes on another trip');
    }
  }
}

const wire = codecsFor(announced);

export const links: Targets = {
  message: { seeds: messages, check: checkMessage },
  frames: {
    seeds: (seed) =>
      messages(seed)
        .filter(({ length }) => length > 1 && length < 240)
        .map((bytes) =>
          Buffer.concat([frameOf(1, 3, bytes), frameOf(2, 1, bytes.subarray(0, 1)), frameOf(3, 2, bytes.subarray(1))]),
        ),
    check: checkFrames,
  },
  'unix-frames': splitter(
    (seed) => framed(seed).map((bytes) => Buffer.concat([bytes, writeClose(1000, 'done')])),
    (note) => {
      const closed = (code: number, reason: string): void => note(`${code} ${reason}`);
      const reader = new FrameReader({
        largest: 70_000,
        frame: (bytes) => note(hex(bytes)),
        part: undefined,
        closed,
        violated: note,
      });
      return (chunk) => reader.read(chunk);
    },
  ),
  'websocket-frames': splitter(
    () =>
      ['8202010289008201ff', '827e0002010288020000', '827f00000000000000010181016a'].map((text) =>
        Buffer.from(text, 'hex'),
      ),
    (note) => {
      const reader = new WsReader({
        largest: 70_000,
        frame: (bytes) => note(hex(bytes)),
        other: (bytes) => note(bytes.toString('hex')),
      });
      return (chunk) => reader.read(chunk);
    },
  ),
  'executor-frames': splitter(framed, (note) => {
    const inbox = new Inbox(2 ** 28, (type, fields) => note(type + hex(fields.unread)), { type: 3 });
    return (chunk) => inbox.push(chunk);
  }),
  'to-executor': executorWire(wire.toExecutor, messageCodec(toExecutor, new Set(announced))),
  'from-executor': executorWire(wire.fromExecutor, messageCodec(fromExecutor, new Set(announced))),
  ask: {
    seeds: () => [joinAsk({ head: Buffer.of(1, 2), body: Buffer.of(3) })],
    check(input) {
      const frame = attempt(RangeError, () => splitAsk(input));
      if (frame !== rejected) same(joinAsk(frame), input, 'it changes on another trip');
    },
  },
  'object-server': {
    seeds: () => [
      ...calls.map((call) =>
        serverFrame(requestOf(call), { type: 'response', id: 1, ok: true, value: Buffer.alloc(6) }),
      ),
      serverFrame({ type: 'response', id: 1, ok: false, value: encodeError({ code: 'lost', detail: 'why' }) }),
      serverFrame({ type: 'object-chunk', id: 1, offset: 2, bytes: Buffer.of(3) }),
    ],
    check: checkServerFrame,
  },
};
