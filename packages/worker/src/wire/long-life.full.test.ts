import assert from 'node:assert/strict';
import { ValueCodec } from '@muster/rexi';
import { LongRun } from '@muster/rexi/testing';
import { describe, it } from 'vitest';
import { Inbox, maxFrameBytes } from './inbox.ts';
import type { MessageCodec } from './message-codec.ts';
import { agentCodec, executorCodec, rowsType } from './message-codec.ts';
import type { FromExecutor, ToExecutor } from './messages.ts';
import { Outbox } from './outbox.ts';

/** Sends messages through one outbox and one inbox, over a socket that writes late and reads into the same memory. */
function expectDelivery<W extends { readonly type: string }>(
  life: LongRun,
  codec: MessageCodec<W>,
  make: (n: number) => W,
): void {
  const expected: W[] = [];
  const writes: [Uint8Array, () => void][] = [];
  const write = (bytes: Uint8Array, done: () => void): void => void writes.push([bytes, done]);
  const outbox = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, () => undefined);
  const inbox = new Inbox(
    maxFrameBytes,
    (type, fields) => {
      const [read, sent] = [codec.read(type, fields), expected.shift()];
      if (type === rowsType) assert.deepStrictEqual(read, sent);
      else life.check(() => assert.deepStrictEqual(read, sent));
    },
    { type: rowsType },
  );
  for (let n = 1; n <= 20_000; n++) {
    expected.push(make(n));
    codec.write(outbox, expected.at(-1)!);
    if (n === 20_000 || life.int(4) === 0) outbox.flush();
    for (const [bytes, done] of writes.splice(0, n === 20_000 ? Infinity : life.int(2))) {
      const [chunk, cut] = [Buffer.from(bytes), life.int(bytes.length)];
      done();
      for (const half of [chunk.subarray(0, cut), chunk.subarray(cut)]) inbox.push(half);
      chunk.fill(0);
    }
  }
  assert.equal(expected.length, 0);
}

describe('Over a long life', { timeout: 60_000 }, () => {
  it('the jobs that an agent sends arrive unchanged, and stay so', () =>
    LongRun.run((life) => {
      const usual = { type: 'run', alone: false, inlineUpTo: undefined, trace: undefined, actor: undefined } as const;
      const run = (task: number): ToExecutor => ({
        ...usual,
        task,
        timeLeft: task / 3,
        job: life.key(),
        ref: life.key(),
        shard: life.bytes(500),
        args: life.bytes(),
      });
      expectDelivery(life, agentCodec, run);
    }));

  it('the rows and replies of an executor arrive unchanged', () =>
    LongRun.run((life) =>
      expectDelivery(life, executorCodec, (task): FromExecutor =>
        life.int(2) === 0
          ? { type: 'rows', task, count: 1, batch: life.bytes(20) }
          : { type: 'reply', task, keys: life.list(life.int(2), () => life.key()), value: life.bytes() },
      ),
    ));

  it('each part gets arguments of its own, whatever earlier parts did to theirs', () =>
    LongRun.run((life) => {
      const codec = new ValueCodec();
      const spoil = (value: unknown): void => {
        if (typeof value !== 'object' || value === null) return;
        if (Buffer.isBuffer(value)) return void value.fill(0);
        Object.values(value).forEach(spoil);
        Object.assign(value, { id: 'spoiled' });
      };
      for (let n = 0; n < 8_000; n++) {
        const value = life.value();
        const bytes = codec.pack(value);
        for (let parts = 1 + life.int(4); parts > 0; parts--) {
          const read = codec.unpack(bytes);
          assert.deepStrictEqual(read, value);
          spoil(read);
        }
      }
    }));
});
