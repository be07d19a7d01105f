import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { constants } from '../constants.ts';
import { decodeMessage, encodeMessage } from '../message/codec.ts';
import type { Message } from '../message/message.ts';
import { writeMessage } from '../../test/spoken.ts';
import { formatRef } from '../ref.ts';
import { SerialMap } from '@muster/base';
import { LongRun } from '../testing/long-run.ts';
import { FrameBuffers } from '../transport/fast/frame-buffers.ts';
import { WsReader } from '../transport/fast/ws-reader.ts';
import { Inbox } from './inbox.ts';
import { Outbox } from './outbox.ts';

function messageOf(life: LongRun, counter: number): Message {
  const kind = life.int(3);
  if (kind === 0) return { type: 'reply', counter, value: life.bytes() };
  if (kind === 1) return { type: 'rows', counter, first: life.int(2 ** 40), count: 1, batch: life.bytes() };
  const parts = life.list(1 + life.int(3), () => ({ counter, shard: life.bytes(500) }));
  const usual = { timeLeft: life.int(2 ** 32), priority: 0, inlineUpTo: undefined, trace: undefined };
  return { type: 'cast', job: life.key(), ...usual, args: life.bytes(), parts };
}

/** One side sends, and the other reads and acks late. */
class Wire {
  readonly outbox = new Outbox(constants(), { keep: true });
  /** Messages that have not arrived yet. */
  readonly expected: Buffer[] = [];
  readonly #inbox = new Inbox(constants());
  readonly #underWay: Uint8Array[][] = [];

  deliver(frames: number): void {
    for (let frame = this.outbox.next(); frame !== undefined; frame = this.outbox.next()) this.#underWay.push(frame);
    for (const frame of this.#underWay.splice(0, frames))
      for (const { unread } of this.#inbox.take(Buffer.concat(frame)))
        assert.ok(unread.equals(this.expected.shift()!), 'Another message has arrived.');
    this.outbox.ack(this.#inbox.read, 0);
  }
}

describe('Over a long life', { timeout: 60_000 }, () => {
  it('messages are written and read as their layouts say, and keep their bytes', () =>
    LongRun.run((life) => {
      for (let n = 1; n <= 20_000; n++) {
        const message = messageOf(life, n);
        const [parts, expected] = [encodeMessage(message), writeMessage(message)];
        life.check(() => assert.ok(Buffer.concat(parts).equals(expected), 'The bytes differ.'));
        assert.deepStrictEqual(decodeMessage(expected), message);
      }
    }));

  it('messages in borrowed memory reach their own peers unchanged', () =>
    LongRun.run((life) => {
      const wires = life.list(2, () => new Wire());
      let messages: Buffer[] = [];
      const pass = (chunk: Buffer): void => {
        let at = 0;
        for (const message of messages) {
          const wire = life.pick(wires);
          wire.expected.push(message);
          wire.outbox.push('body', [chunk.subarray(at, at + 1), chunk.subarray(at + 1, (at += message.length))], {
            isBorrowed: true,
          });
        }
      };
      const memory = Buffer.alloc(2 ** 18);
      for (let n = 0; n < 8_000; n++) {
        const sizeOf = (): number => (n % 400 < 20 ? 45_000 + life.int(20_000) : 2 + life.size());
        messages = life.list(3, () => Buffer.alloc(sizeOf(), `${life.int(2 ** 30)}`));
        pass(memory.subarray(0, Buffer.concat(messages).copy(memory)));
        life.pick(wires).deliver(life.int(12));
      }
      for (const wire of wires) {
        for (let round = 0; round < 1_000; round++) wire.deliver(Infinity);
        assert.equal(wire.expected.length, 0);
      }
    }));

  it('WebSocket frames from reused buffers arrive unchanged, although the kernel takes them late', () =>
    LongRun.run((life) => {
      const links = life.list(2, () => {
        const expected: Buffer[] = [];
        const frame = (bytes: Buffer): void => assert.ok(bytes.equals(expected.shift()!), 'Another frame has arrived.');
        const reader = new WsReader({ largest: 2 ** 20, frame, other: () => assert.fail('It is no binary frame.') });
        return { buffers: new FrameBuffers(false), waiting: [] as Uint8Array[], expected, reader };
      });
      for (let n = 0; n < 20_000; n++) {
        const { buffers, waiting, expected, reader } = life.pick(links);
        const parts =
          n % 100 < 3
            ? life.list(4, () => Buffer.alloc(9_000 + life.int(7_000), `${n}`))
            : life.list(2, () => life.bytes());
        expected.push(Buffer.concat(parts));
        waiting.push(...buffers.pack(parts));
        for (const piece of waiting.splice(0, n < 19_900 ? life.int(4) : Infinity)) {
          const [chunk, cut] = [Buffer.from(piece), life.int(piece.length)];
          buffers.taken();
          for (const half of [chunk.subarray(0, cut), chunk.subarray(cut)]) reader.read(half);
        }
      }
      assert.deepStrictEqual(
        links.flatMap(({ expected }) => expected),
        [],
      );
    }));

  it('the tables and the references of jobs agree with a Map and with toString', () =>
    LongRun.run((life) => {
      const [fast, plain] = [new SerialMap<object>(), new Map<number, object>()];
      for (let n = 0, counter = 1; n < 50_000; n++) {
        counter += life.int(300) === 0 ? life.int(1_000) : 1;
        const [added, ended] = [
          counter - (life.int(500) === 0 ? life.int(40) : 0),
          counter - life.int(2 ** life.int(11)),
        ];
        for (const map of [fast, plain]) map.set(added, { n });
        assert.deepStrictEqual(fast.get(ended), plain.get(ended));
        assert.equal(fast.delete(ended), plain.delete(ended));
        assert.equal(formatRef({ incarnation: 'i', counter: Math.abs(ended) }), `i-${Math.abs(ended).toString(16)}`);
      }
      assert.deepStrictEqual(new Map(fast), plain);
    }));
});
