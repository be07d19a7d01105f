import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Reader } from '@muster/rexi';
import { ProtocolError } from '@muster/rexi';
import { InvalidFrame, Inbox } from './inbox.ts';
import type { Sink } from './outbox.ts';
import { Outbox } from './outbox.ts';
import type { FromExecutor, ToExecutor } from './messages.ts';
import type { MessageCodec } from './message-codec.ts';
import { agentCodec, executorCodec } from './message-codec.ts';

const bytes = fc.oneof(
  fc.uint8Array({ maxLength: 40 }),
  fc.nat(20_000).map((size) => new Uint8Array(size).fill(7)),
);
const task = fc.nat(2 ** 48 - 1);
const keys = fc.array(fc.string({ unit: 'grapheme' }), { maxLength: 5 });
const totals = { rows: task, bytes: task };

const said: fc.Arbitrary<FromExecutor> = fc.oneof(
  fc.record({ type: fc.constant('taken' as const), task }),
  fc.record({ type: fc.constant('rows' as const), task, count: fc.nat(), batch: bytes }),
  fc.record({ type: fc.constant('rowKeys' as const), task, keys }),
  fc.record({ type: fc.constant('parked' as const), task, ...totals }),
  fc.record({ type: fc.constant('reply' as const), task, keys, value: bytes }),
  fc.record({
    type: fc.constant('failed' as const),
    task,
    code: fc.string(),
    detail: fc.string(),
    message: fc.string(),
    error: bytes,
  }),
  fc.record({ type: fc.constant('request' as const), task, request: fc.nat(), operation: fc.string(), payload: bytes }),
  fc.record({
    type: fc.constant('fit' as const),
    verdict: fc.constantFrom('clean', 'forked', 'spoiled'),
    why: fc.string(),
  }),
);

const asked: fc.Arbitrary<ToExecutor> = fc.oneof(
  fc.record({
    type: fc.constant('run' as const),
    task,
    alone: fc.boolean(),
    inlineUpTo: fc.option(fc.nat(), { nil: undefined }),
    trace: fc.option(
      fc.record({ traceparent: fc.string({ minLength: 1 }), correlationId: fc.string({ minLength: 1 }) }),
      { nil: undefined },
    ),
    actor: fc.option(task, { nil: undefined }),
    timeLeft: fc.double({ noNaN: true }),
    job: fc.string({ unit: 'grapheme' }),
    ref: fc.string(),
    shard: fc.uint8Array({ maxLength: 20 }),
    args: bytes,
  }),
  fc.record({ type: fc.constant('credit' as const), task, ...totals }),
  fc.record({ type: fc.constant('abort' as const), task, reason: fc.string() }),
  fc.record({ type: fc.constant('answer' as const), request: fc.nat(), ok: fc.boolean(), payload: bytes }),
);

/** Collects the output as one buffer. */
function collector(): { sink: Sink; written: () => Buffer; writes: () => number } {
  const parts: Uint8Array[] = [];
  const sink: Sink = { cork: () => undefined, uncork: () => undefined, write: (part) => parts.push(part) > 0 };
  return { sink, written: () => Buffer.concat(parts), writes: () => parts.length };
}

/** Splits a buffer at random positions. */
function pieces(whole: Buffer, cuts: readonly number[]): Buffer[] {
  const places = [...new Set(cuts.map((cut) => cut % (whole.length + 1)))].toSorted((a, b) => a - b);
  return [0, ...places].map((from, index) => whole.subarray(from, places[index] ?? whole.length));
}

function plain<T>(words: readonly T[]): unknown[] {
  return words.map((word) =>
    Object.fromEntries(
      Object.entries(word as object).map(([name, value]) => [
        name,
        value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : value,
      ]),
    ),
  );
}

function arrive<W>(words: fc.Arbitrary<W>, wording: MessageCodec<W>): void {
  const run = (list: W[], cuts: number[]): void => {
    const { sink, written } = collector();
    const outbox = new Outbox(sink, () => undefined);
    for (const word of list) wording.write(outbox, word);
    outbox.flush();
    const read: W[] = [];
    const inbox = new Inbox(2 ** 20, (type, fields) => read.push(wording.read(type, fields)));
    for (const piece of pieces(written(), cuts)) inbox.push(piece);
    expect(plain(read)).toEqual(plain(list));
  };
  const cuts = fc.array(fc.nat(), { maxLength: 30 });
  fc.assert(fc.property(fc.array(words, { maxLength: 20 }), cuts, run), { numRuns: 200 });
}

describe('frames between agent and executor', () => {
  it('arrive unchanged at the agent, however the stream is split', () => {
    arrive(said, executorCodec);
  });

  it('arrive unchanged at the executor, however the stream is split', () => {
    arrive(asked, agentCodec);
  });

  it('are written at once if they belong to one tick', () => {
    const { sink, writes } = collector();
    const flushes: (() => void)[] = [];
    const outbox = new Outbox(sink, (flush) => flushes.push(flush));
    for (let id = 0; id < 100; id++) executorCodec.write(outbox, { type: 'taken', task: id });
    for (const flush of flushes) flush();
    expect([flushes.length, writes()]).toEqual([1, 1]);
  });

  it('arrive unchanged if the socket writes them late, although their memory is used again', () => {
    const message = fc.record({ size: fc.oneof(fc.nat(100), fc.nat(70_000)), flush: fc.boolean(), written: fc.nat(3) });
    const run = (messages: { size: number; flush: boolean; written: number }[]): void => {
      const waiting: { bytes: Uint8Array; done: () => void }[] = [];
      const written: Buffer[] = [];
      const writeOldest = (): void => {
        const { bytes, done } = waiting.shift() ?? { bytes: new Uint8Array(0), done: () => undefined };
        written.push(Buffer.from(bytes));
        done();
      };
      const write: Sink['write'] = (bytes, done) => waiting.push({ bytes, done }) > 0;
      const outbox = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, () => undefined);
      const batch = Buffer.alloc(70_000);
      for (const [task, { size, flush, written: pieces }] of messages.entries()) {
        // A large payload is not copied.
        const payload = size > 65_536 ? Buffer.alloc(size, task) : batch.fill(task).subarray(0, size);
        executorCodec.write(outbox, { type: 'rows', task, count: size, batch: payload });
        if (flush) outbox.flush();
        for (let piece = 0; piece < pieces; piece++) writeOldest();
      }
      outbox.flush();
      while (waiting.length > 0) writeOldest();
      const read: FromExecutor[] = [];
      const inbox = new Inbox(2 ** 20, (type, fields) => read.push(executorCodec.read(type, fields)));
      for (const bytes of written) inbox.push(bytes);
      const sent = messages.map(({ size }, task) => ({
        type: 'rows',
        task,
        count: size,
        batch: Buffer.alloc(size, task),
      }));
      expect(plain(read)).toEqual(plain(sent));
    };
    fc.assert(fc.property(fc.array(message, { maxLength: 40 }), run), { numRuns: 200 });
  });

  it.each([
    ['an empty one', [0, 0, 0, 0], InvalidFrame],
    ['one above the limit', [0xff, 0, 0, 0], InvalidFrame],
    ['one of an unknown type', [0, 0, 0, 1, 99], ProtocolError],
    ['one that ends within a field', [0, 0, 0, 2, 2, 0], ProtocolError],
    ['one with a text longer than itself', [0, 0, 0, 9, 0, 0xff, 0xff, 0xff, 0xff, 1, 1, 1, 1], ProtocolError],
  ])('are rejected if invalid: %s', (_name, frame, error) => {
    const inbox = new Inbox(1_000, (type: number, fields: Reader) => void executorCodec.read(type, fields));
    expect(() => inbox.push(Buffer.from(frame))).toThrow(error);
  });
});
