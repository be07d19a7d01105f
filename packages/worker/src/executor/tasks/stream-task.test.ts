import { rounds } from '@muster/rexi/testing';
import type { Clock } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { VirtualClock } from '@muster/base/testing';
import { virtualClock } from '@muster/base/testing';
import type { JobContext } from '../../job/context.ts';
import type { Totals } from '../../contract/executor.ts';
import type { Host } from '../host.ts';
import { StreamTask } from './stream-task.ts';
import { TickScheduler } from '../tick-scheduler.ts';
import type { FromExecutor, Rows, RunMessage } from '../../wire/messages.ts';

type Source = (args: unknown, ctx: JobContext) => AsyncGenerator;

/** A stream in a host that only records messages. */
class Rig {
  readonly clock: VirtualClock = virtualClock();
  /** Time in ms that the job's code has used, without moving the clock. */
  spent = 0;
  /** The consumer acknowledges each batch in the next turn. */
  eager = false;
  /** The consumer acknowledges a quarter of a large window at a time, like coordinators. */
  quarters = false;
  #acked = 0;
  readonly said: FromExecutor[] = [];
  readonly codec: ValueCodec = new ValueCodec();
  readonly task: StreamTask;
  ends = 0;

  constructor(source: Source) {
    const clock: Clock = { ...this.clock, now: () => this.clock.now() + this.spent };
    const host = {
      clock,
      tick: new TickScheduler(clock),
      codec: this.codec,
      send: (word: FromExecutor) => this.#hear(word),
      step: () => undefined,
      inside: (_task: unknown, run: () => unknown) => run(),
      congested: () => false,
      release: (_task: unknown, then: () => void) => then(),
      afterRequests: (then: () => void) => then(),
      hasRequests: () => false,
      ended: () => void (this.ends += 1),
    } as unknown as Host;
    const nothing = new Uint8Array(0);
    const word: RunMessage = {
      type: 'run',
      task: 1,
      alone: false,
      timeLeft: -1,
      job: 'j',
      ref: 'r',
      shard: nothing,
      args: nothing,
    };
    const job = {
      name: 'j',
      stream: true,
      isolation: 'shared',
      lane: 'default',
      schema: undefined,
      refs: 'refs',
      run: source,
    } as const;
    this.task = new StreamTask({ host, message: word, job, args: undefined });
    this.task.begin();
  }

  #hear(word: FromExecutor): void {
    // The memory of a batch is used again.
    this.said.push(word.type === 'rows' ? { ...word, batch: Buffer.from(word.batch) } : word);
    if (word.type === 'rows' && this.eager) this.clock.soon(() => this.task.credit(this.sent));
    if (word.type === 'rows' && this.quarters) this.#ackQuarter();
  }

  #ackQuarter(): void {
    const { sent } = this;
    if (sent.bytes - this.#acked < large.bytes / 4) return;
    this.#acked = sent.bytes;
    this.clock.after(1, () => this.task.credit(sent));
  }

  get batches(): Rows[] {
    return this.said.filter((word) => word.type === 'rows');
  }

  get sent(): Totals {
    const bytes = this.batches.reduce((sum, { batch }) => sum + batch.length, 0);
    return { rows: this.batches.reduce((sum, { count }) => sum + count, 0), bytes };
  }

  get rows(): unknown[] {
    return this.batches.flatMap(({ batch, count }) => this.codec.unpackRows(batch, count));
  }

  /** All messages except rows and parking. */
  get end(): string[] {
    return this.said.map(({ type }) => type).filter((type) => type !== 'rows' && type !== 'parked');
  }
}

async function* count(rows: number, size: (row: number) => number = () => 1): AsyncGenerator {
  for (let row = 0; row < rows; row++) yield { row, text: 'x'.repeat(size(row)) };
  return rows;
}

/** Five rows. Three of them fit into the small window, and one more is computed to learn that. */
function* outgrown(): Generator {
  yield 'x';
  for (let row = 0; row < 4; row++) yield 'é'.repeat(200);
}
const narrow: Totals = { rows: 100, bytes: 1_000 };

const large: Totals = { rows: 4_096, bytes: 1_048_576 };

describe('a stream', () => {
  it('that is aborted and logs during its clean-up sends nothing after its end', async () => {
    const rig = new Rig(async function* (_args, ctx) {
      try {
        for (let row = 0; ; row++) yield row;
      } finally {
        ctx.log('closed');
        ctx.progress(1);
        ctx.ping();
      }
    });
    rig.task.start({ rows: 3, bytes: 1_000 });
    await rig.clock.pass(10);
    rig.task.abort('enough');
    await rig.clock.pass(100);
    expect(rig.end.at(-1)).toBe('stopped');
  });

  it('computes nothing before its start', async () => {
    let touched = false;
    const rig = new Rig(async function* () {
      touched = true;
      yield 1;
    });
    await rig.clock.pass(1_000);
    expect([touched, rig.said]).toEqual([false, []]);
    rig.task.start(large);
    await rig.clock.pass(10);
    expect([touched, rig.rows, rig.end]).toEqual([true, [1], ['last']]);
  });

  it('sends its first row at once, and the others together', async () => {
    const rig = new Rig(() => count(2_000));
    rig.task.start(large);
    await rig.clock.pass(10);
    expect(rig.sent.rows).toBe(2_000);
    expect(rig.batches[0]?.count).toBe(1);
    expect(rig.batches.length).toBeLessThan(6);
  });

  it.each([
    ['text', (row: number) => ({ row, text: 'x'.repeat(10_000) })],
    ['binaries', (row: number) => ({ row, bytes: Buffer.alloc(10_000) })],
  ])('fills its batches with large rows of %s, without small ones in between', async (_what, make) => {
    const rig = new Rig(async function* () {
      for (let row = 0; row < 600; row++) yield make(row);
    });
    rig.quarters = true;
    rig.task.start(large);
    await rig.clock.pass(50);
    expect(rig.sent.rows).toBe(600);
    expect(rig.batches.filter(({ count }) => count < 5).length).toBeLessThan(20);
  });

  it('sends a single row in the tick in which it was yielded', async () => {
    const clock: { release?: () => void } = {};
    const rig = new Rig(async function* () {
      yield 1;
      await new Promise<void>((resolve) => (clock.release = resolve));
    });
    rig.task.start(large);
    await rig.clock.settle();
    expect(rig.rows).toEqual([1]);
  });

  it('delays single rows for a moment while the consumer is busy', async () => {
    const rig = new Rig(async function* () {
      for (let row = 0; row < 5; row++) {
        yield row;
        await new Promise<void>((resolve) => rig.clock.after(1, resolve));
      }
      await new Promise(() => undefined);
    });
    rig.task.start(large);
    await rig.clock.pass(20);
    expect(rig.rows).toEqual([0, 1, 2, 3, 4]);
    expect(rig.batches.length).toBeLessThan(5);
  });

  it('pauses between expensive rows, even if it never awaits', async () => {
    let leftBehind = 0;
    const rig = new Rig(async function* () {
      for (let row = 0; row < 100; row++) {
        rig.spent += 1;
        leftBehind = Math.max(leftBehind, row - rig.sent.rows);
        yield row;
      }
    });
    rig.eager = true;
    rig.task.start(large);
    await rig.clock.settle();
    expect([rig.sent.rows, rig.end]).toEqual([100, ['last']]);
    expect(leftBehind).toBeLessThan(10);
  });

  it('parks without credit, reports the totals that it has seen, and resumes by itself', async () => {
    const rig = new Rig(() => count(10));
    rig.task.start({ rows: 4, bytes: 1_000_000 });
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.said.at(-1)]).toEqual([4, { type: 'parked', task: 1, rows: 0, bytes: 0 }]);
    const acked = rig.sent;
    rig.task.credit(acked);
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.said.at(-1)]).toEqual([8, { type: 'parked', task: 1, ...acked }]);
    rig.task.credit(rig.sent);
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.end]).toEqual([10, ['last']]);
  });

  it('continues in a larger window with the next credit, without starting again', async () => {
    const rig = new Rig(() => count(10));
    rig.task.start({ rows: 1, bytes: 1_000_000 });
    await rig.clock.pass(10);
    rig.task.start({ rows: 4, bytes: 1_000_000 });
    await rig.clock.pass(10);
    expect(rig.sent.rows).toBe(1);
    rig.task.credit(rig.sent);
    await rig.clock.pass(10);
    expect(rig.rows.map((row) => (row as { row: number }).row)).toEqual([0, 1, 2, 3, 4]);
  });

  it('lets a single row exceed the maximum bytes', async () => {
    const rig = new Rig(() => count(3, () => 10_000));
    rig.task.start({ rows: 100, bytes: 100 });
    await rig.clock.pass(10);
    expect(rig.batches.map((batch) => batch.count)).toEqual([1]);
    rig.task.credit(rig.sent);
    await rig.clock.pass(10);
    expect(rig.batches.map((batch) => batch.count)).toEqual([1, 1]);
  });

  it('sends rows as they were when they were yielded', async () => {
    const rig = new Rig(async function* () {
      const row = { n: 0, big: new Uint8Array(10_000) };
      for (; row.n < 3; row.n++) {
        row.big.fill(row.n);
        yield row;
      }
    });
    rig.task.start(large);
    await rig.clock.pass(10);
    expect((rig.rows as { n: number; big: Uint8Array }[]).map(({ n, big }) => [n, big[9_999]])).toEqual([
      [0, 0],
      [1, 1],
      [2, 2],
    ]);
  });

  it('delivers rows that were yielded before an error, and fails once', async () => {
    const rig = new Rig(async function* () {
      yield 1;
      yield 2;
      throw new Error('no more');
    });
    rig.task.start(large);
    await rig.clock.pass(10);
    expect([rig.rows, rig.end, rig.ends]).toEqual([[1, 2], ['failed'], 1]);
  });

  it('delivers rows without credit before the error, however late they are read', async () => {
    const rig = new Rig(async function* () {
      yield* outgrown();
      throw new Error('no more');
    });
    rig.task.start(narrow);
    await rig.clock.pass(1_000);
    expect([rig.sent.rows, rig.end]).toEqual([3, []]);
    rig.task.credit(rig.sent);
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.end, rig.ends]).toEqual([5, ['failed'], 1]);
  });

  it('keeps the error of a row that cannot be serialized after the previous rows, whatever its clean-up does', async () => {
    const rig = new Rig(async function* () {
      try {
        yield* outgrown();
        yield () => 3;
      } finally {
        yield 4;
        // oxlint-disable-next-line no-unsafe-finally -- what a job may do
        throw new Error('the clean-up has failed, too');
      }
    });
    rig.task.start(narrow);
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.end]).toEqual([3, []]);
    rig.task.credit(rig.sent);
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.end]).toEqual([5, ['failed']]);
    expect(rig.said.at(-1)).toMatchObject({ code: 'not_serializable' });
  });

  it('delivers rows that were yielded before an uncaught error, and none after it', async () => {
    const rig: Rig = new Rig(async function* () {
      yield* outgrown();
      await new Promise<void>((resolve) => rig.clock.after(5, resolve));
      yield 3;
    });
    rig.task.start(narrow);
    await rig.clock.pass(3);
    rig.task.blame(new Error('a timer has thrown'));
    await rig.clock.pass(20);
    expect(rig.end).toEqual([]);
    rig.task.credit(rig.sent);
    await rig.clock.pass(20);
    expect([rig.sent.rows, rig.end]).toEqual([4, ['failed']]);
    expect(rig.said.at(-1)).toMatchObject({ message: 'a timer has thrown' });
  });

  it('that is aborted while rows wait before its error stops at once', async () => {
    const rig = new Rig(async function* () {
      yield* outgrown();
      throw new Error('no more');
    });
    rig.task.start(narrow);
    await rig.clock.pass(10);
    rig.task.abort('enough');
    await rig.clock.pass(10);
    expect([rig.sent.rows, rig.end, rig.ends]).toEqual([3, ['stopped'], 1]);
  });

  it.each([
    ['text', () => 'x'.repeat(17_000_000)],
    ['text that takes more bytes than it has characters', () => 'é'.repeat(9_000_000)],
    ['a list', () => Array<number>(1_048_576).fill(1)],
  ])('that yields a row of %s that is too large for any message fails with `not_serializable`', async (_what, make) => {
    const rig = new Rig(async function* () {
      yield 1;
      yield make();
    });
    rig.task.start(large);
    await rig.clock.pass(10);
    expect([rig.rows, rig.end]).toEqual([[1], ['failed']]);
    expect(rig.said.at(-1)).toMatchObject({ code: 'not_serializable' });
  });

  it('computes no rows beyond its window, even if the previous ones were small', async () => {
    let made = 0;
    const rig = new Rig(async function* () {
      yield* count(100);
      for (; ; made += 1) yield 'x'.repeat(400_000);
    });
    rig.task.start(large);
    await rig.clock.pass(10);
    expect(made).toBeLessThan(5);
  });

  it('fails with the path of a value that cannot be serialized, and ends the generator', async () => {
    let cleaned = false;
    const rig = new Rig(async function* () {
      try {
        yield { a: { b: () => 1 } };
      } finally {
        cleaned = true;
      }
    });
    rig.task.start(large);
    await rig.clock.pass(10);
    expect(rig.said.at(-1)).toMatchObject({
      type: 'failed',
      code: 'not_serializable',
      message: expect.stringContaining('a.b') as string,
    });
    expect(cleaned).toBe(true);
  });

  it('stops after an abort, however many yields its clean-up contains', async () => {
    const rig = new Rig(async function* (_args, { signal }) {
      try {
        yield 1;
        await new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
      } finally {
        yield 2;
        yield 3;
      }
    });
    rig.task.start(large);
    await rig.clock.settle();
    rig.task.abort('enough');
    await rig.clock.pass(10);
    expect([rig.rows, rig.end, rig.ends]).toEqual([[1], ['stopped'], 1]);
  });
});

interface Plan {
  readonly rows: number;
  readonly sizes: readonly number[];
  readonly window: Totals;
  readonly steps: readonly ('ack all' | 'ack half' | 'abort' | 'turn' | 'time')[];
  readonly slow: boolean;
}

const plan: fc.Arbitrary<Plan> = fc.record({
  rows: fc.nat(60),
  sizes: fc.array(fc.oneof(fc.nat(50), fc.nat(5_000)), { minLength: 1, maxLength: 8 }),
  window: fc.record({ rows: fc.integer({ min: 1, max: 40 }), bytes: fc.integer({ min: 1, max: 8_000 }) }),
  steps: fc.array(fc.constantFrom('ack all', 'ack half', 'ack all', 'turn', 'time', 'abort'), { maxLength: 40 }),
  slow: fc.boolean(),
});

/** Checks the window at this moment. */
function checkWindow(rig: Rig, acked: Totals, window: Totals): void {
  const rows = rig.sent.rows - acked.rows;
  const bytes = rig.sent.bytes - acked.bytes;
  expect(rows).toBeLessThanOrEqual(window.rows);
  if (rows > 1) expect(bytes).toBeLessThanOrEqual(window.bytes);
}

async function follow({ rows, sizes, window, steps, slow }: Plan): Promise<void> {
  const rig: Rig = new Rig(async function* () {
    for (let row = 0; row < rows; row++) {
      if (slow) await new Promise<void>((resolve) => rig.clock.after(row % 3, resolve));
      yield { row, text: 'x'.repeat(sizes[row % sizes.length] as number) };
    }
  });
  let acked: Totals = { rows: 0, bytes: 0 };
  let read = 0;
  /** The consumer reads this number of unread batches. */
  const ack = (batches: number): void => {
    read += batches;
    const all = rig.batches.slice(0, read);
    acked = { rows: all.reduce((sum, b) => sum + b.count, 0), bytes: all.reduce((sum, b) => sum + b.batch.length, 0) };
    rig.task.credit(acked);
  };
  rig.task.start(window);
  for (const step of [...steps, ...Array<'ack all'>(rows + 2).fill('ack all')]) {
    const unread = rig.batches.length - read;
    if (step === 'ack all') ack(unread);
    else if (step === 'ack half') ack(Math.ceil(unread / 2));
    else if (step === 'abort') rig.task.abort('enough');
    else if (step === 'time') await rig.clock.pass(1);
    await rig.clock.settle();
    if (step === 'ack all') await rig.clock.pass(5);
    checkWindow(rig, acked, window);
  }
  const aborted = steps.includes('abort');
  expect((rig.rows as { row: number }[]).map(({ row }) => row)).toEqual(
    Array.from({ length: rig.sent.rows }, (_, row) => row),
  );
  expect(rig.end).toHaveLength(1);
  expect(rig.said.at(-1)?.type).toBe(rig.end[0]);
  if (!aborted) expect([rig.sent.rows, rig.end]).toEqual([rows, ['last']]);
  expect(rig.ends).toBe(1);
}

describe('any stream with any window', () => {
  it('never exceeds it, sends its rows in order, and ends exactly once', async () => {
    await fc.assert(fc.asyncProperty(plan, follow), { numRuns: rounds(60) });
  });
});
