import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { constants } from '../constants.ts';
import { readFrame } from './frame.ts';
import { Outbox } from './outbox.ts';

const KiB = 1024;

/** All sockets read into this, so each read overwrites the one before. */
const memory = Buffer.alloc(256 * KiB);

/** A socket whose reads consist of messages, each filled with its number, which are passed on to an outbox. */
function socket() {
  let number = 0;
  return {
    /** Returns copies of the messages. */
    read(outbox: Outbox, sizes: readonly number[]): Buffer[] {
      const messages = sizes.map((size) => Buffer.alloc(size, (number += 1) % 200));
      Buffer.concat(messages).copy(memory);
      let at = 0;
      for (const size of sizes)
        outbox.push('body', [memory.subarray(at, at + 1), memory.subarray(at + 1, (at += size))], { isBorrowed: true });
      return messages;
    },
  };
}

const newOutbox = (): Outbox => new Outbox(constants({ inFlight: 4_096 * KiB }), { keep: true });

function framesOf(outbox: Outbox): Uint8Array[][] {
  const frames: Uint8Array[][] = [];
  for (let frame = outbox.next(); frame !== undefined; frame = outbox.next()) frames.push(frame);
  return frames;
}

function contentOf(frames: readonly Uint8Array[][]): Buffer {
  return Buffer.concat(frames.flatMap((frame) => readFrame(Buffer.concat(frame)).pieces.map((p) => p.content.unread)));
}

const large = [60 * KiB, 60 * KiB, 60 * KiB];

describe('Rows from large reads', () => {
  it('arrive whole among reads of all sizes, from two sockets to two peers that ack late and resume', () => {
    const size = fc.oneof(fc.integer({ min: 2, max: 500 }), fc.integer({ min: 30 * KiB, max: 63 * KiB }));
    const step = fc.record({
      from: fc.nat(1),
      to: fc.nat(1),
      sizes: fc.oneof(fc.constant(large), fc.array(size, { minLength: 1, maxLength: 4 })),
      takes: fc.nat(5),
      resumes: fc.boolean(),
    });
    const property = fc.property(fc.array(step, { minLength: 10, maxLength: 30 }), (steps) => {
      const sockets = [socket(), socket()];
      const peers = [0, 1].map((): Peer => ({ outbox: newOutbox(), underWay: [], acked: 0, sent: [], got: [] }));
      for (const { from, to, sizes, takes, resumes } of steps) {
        const peer = peers[to]!;
        peer.sent.push(...sockets[from]!.read(peer.outbox, sizes));
        take(peer, takes, resumes);
      }
      for (const peer of peers) {
        for (let round = 0; round < 3; round++) take(peer, Infinity, false);
        expect(Buffer.concat(peer.got).equals(Buffer.concat(peer.sent))).toBe(true);
      }
    });
    fc.assert(property, { numRuns: 100 });
  });
});

interface Peer {
  readonly outbox: Outbox;
  underWay: Uint8Array[][];
  acked: number;
  readonly sent: Buffer[];
  readonly got: Buffer[];
}

/** The peer reads so many frames. It says so in an ack, or on a new link. */
function take(peer: Peer, max: number, resumes: boolean): void {
  peer.underWay.push(...framesOf(peer.outbox));
  const frames = peer.underWay.splice(0, max);
  peer.got.push(contentOf(frames));
  peer.acked += frames.length;
  if (!resumes) return peer.outbox.ack(peer.acked, 0);
  peer.underWay = [];
  peer.outbox.rewind(peer.acked);
}
